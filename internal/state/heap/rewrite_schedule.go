package heap

import (
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	// Key groups that were rewritten at the same time are spread over the last 1/spreadShare of the next period.
	spreadShare = 4
	// A store shortens its period by one to two times 1/marginShare. The fixed part covers the pause between two calls of
	// Rewrite. The random part keeps the many small stores of a job from choosing the same checkpoint.
	marginShare = 8
)

// rewriteTimes has the time of the last rewrite for each key group, relative to the range's first. It is nil for a store
// without a schedule. Snapshots share it, so it never changes.
type rewriteTimes []int64

// restoredTimes returns the times that subtasks have stored for groups. Other key groups get the time now: either their
// files are new, or an earlier release has written them, and a gradual rewrite begins with the upgrade.
func restoredTimes(groups keygroup.Range, subtasks []snapshot.Subtask, now int64) rewriteTimes {
	times := slices.Repeat(rewriteTimes{now}, groups.Len())
	for i := range subtasks {
		for _, r := range subtasks[i].Rewritten {
			for g := max(r.First, groups.First); g <= min(r.Last, groups.Last); g++ {
				times[g-groups.First] = r.Time
			}
		}
	}
	return times
}

// stored is the inverse of restoredTimes.
func (t rewriteTimes) stored(groups keygroup.Range) (ranges []snapshot.Rewritten) {
	for i, at := range t {
		if i == 0 || at != t[i-1] {
			ranges = append(ranges, snapshot.Rewritten{First: groups.First + i, Time: at})
		}
		ranges[len(ranges)-1].Last = groups.First + i
	}
	return ranges
}

// rewriteSchedule decides when each key group is rewritten. All times are in milliseconds.
type rewriteSchedule struct {
	period int64
	times  rewriteTimes
}

func newRewriteSchedule(period int64, times rewriteTimes) rewriteSchedule {
	margin := period / marginShare
	return rewriteSchedule{period: period - margin - rand.Int64N(margin+1), times: times}
}

// due returns the index of the key group to rewrite at now, if there is one.
func (s *rewriteSchedule) due(now int64) (index int, ok bool) {
	if s.times == nil {
		return 0, false
	}
	// A clock that was far ahead must not suspend the rewrites.
	if newest := slices.Max(s.times); newest > now+s.period {
		return slices.Index(s.times, newest), true
	}
	oldest := slices.Min(s.times)
	var equals int64
	for _, at := range s.times {
		if at == oldest {
			equals++
		}
	}
	// The last of the oldest key groups is due after a period, and each of the others a little earlier.
	lead := (equals - 1) * s.period / spreadShare / int64(len(s.times))
	return slices.Index(s.times, oldest), oldest <= now-s.period+lead
}

// record notes the rewrite of the key groups with the indexes in [first, end).
func (s *rewriteSchedule) record(first, end int, now int64) {
	s.times = slices.Clone(s.times)
	for i := first; i < end; i++ {
		s.times[i] = now
	}
}
