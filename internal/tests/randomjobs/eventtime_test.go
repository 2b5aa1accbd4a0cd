//go:build long

package randomjobs

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/watermark"
)

// This file is the model of event time. It bounds each watermark from above, by the records that may be late, and from
// below. It knows when the test has written what, and nothing about the engine.

// noteOvertaking records which splits may have been idle while others moved on, since the last call of noteRead.
func (in *input) noteOvertaking() {
	quiet := func(s *split) bool { return time.Since(s.seen.written) >= in.timeout }
	for _, s := range in.splits {
		if s.source.has("FollowWallClock") && quiet(s) && s.seen.reached != watermark.End {
			s.followed = time.Now().UnixMilli()
			s.source.overtaken[s.source] = s.followed
		}
	}
	for _, s := range in.splits {
		mayBeIdle := s.source.has("Idle") && quiet(s)
		if !mayBeIdle && !s.ignored {
			continue
		}
		s.source.pausedAt = in.clock
		s.source.branchIgnored = s.source.branchIgnored || in.mayMovePastBranch(s.source)
		for _, other := range in.splits {
			if other != s && other.furthest() > s.seen.reached {
				s.ignored = true
				s.source.branchIgnored = s.source.datedBack
				s.source.excuse(other)
			}
		}
	}
	for _, s := range in.sources {
		for _, other := range in.splits {
			if s.branchIgnored && other.source != s {
				s.excuse(other)
			}
		}
	}
}

// furthest returns the greatest event time that the split may have given to the job.
func (s *split) furthest() int64 { return max(s.reached, s.followed) }

// excuse lets the records of a source be late as far as another split has come.
func (s *source) excuse(by *split) {
	s.overtaken[by.source] = max(s.overtaken[by.source], by.furthest())
}

// mayMovePastBranch reports whether another input may overtake the idle branch that dates back the records of a source.
// It need not pass the source for that. Any move is enough, also the one when a split that is behind falls idle.
// Neither restored watermarks nor the order in which a scheduled run finishes two backlogs are a move.
func (in *input) mayMovePastBranch(s *source) bool {
	mayMove := in.moved || in.fed && !in.level()
	return s.datedBack && mayMove && !s.inRun
}

// noteEnd records that an attempt has ended. After a kill, the next may read anything again.
func (in *input) noteEnd(killed bool) {
	in.noteOvertaking()
	in.moved = in.moved || killed
	for _, s := range in.sources {
		s.branchIgnored = false
	}
}

// noteStart records that an attempt begins.
func (in *input) noteStart() {
	unread := func(s *split) bool { return !s.source.ended() && s.progress != s.seen }
	in.fed = in.moved || slices.ContainsFunc(in.splits, unread)
	in.noteAsleep(false)
}

// noteScheduledRun records that a scheduled run begins. No split is idle there before its backlog is read, however
// slowly its source starts.
func (in *input) noteScheduledRun() {
	in.noteStart()
	for _, s := range in.splits {
		if s.reached > s.seen.reached && !in.mayBePaused(s.source) {
			s.source.inRun = true
			s.seen = progress{s.reached, s.source.opening.end()}
		}
	}
}

// notePaused records that a source is not read before a time, so that its splits are not quiet until then.
func (s *source) notePaused(until time.Time) {
	for _, p := range s.splits {
		p.written, p.seen.written = until, until
	}
}

// noteRead records that the job has read all that alignment allows.
func (in *input) noteRead() {
	in.noteOvertaking()
	in.moved = slices.ContainsFunc(in.sources, in.mayBePaused)
	for _, s := range in.splits {
		s.source.inRun = false
		if in.mayBePaused(s.source) {
			continue
		}
		s.seen = s.progress
		if s.source.ended() {
			s.seen.reached = watermark.End
		}
	}
}

// noteCaughtUp records that all watermarks have arrived. If the splits are level, each of them counts again.
func (in *input) noteCaughtUp() {
	for _, s := range in.splits {
		s.ignored = s.ignored && !in.level()
	}
}

// noteAsleep records that all idle timeouts have expired, or that a restore may have started them again.
func (in *input) noteAsleep(expired bool) {
	for _, s := range in.splits {
		s.asleep = expired && s.source.has("Idle")
	}
}

// mayBePaused reports whether alignment may keep the job from reading all records of a source.
func (in *input) mayBePaused(s *source) bool {
	hasFollowed := slices.ContainsFunc(s.splits, func(p *split) bool { return p.followed > 0 })
	return s.has("Align") && (!in.level() || hasFollowed)
}

// excusedUntil returns the event time up to which the records of the sources own may be late at an operator that reads
// the sources all. It returns 0 if none may be late.
func (in *input) excusedUntil(own, all []int) (until int64) {
	for _, i := range own {
		for _, j := range all {
			until = max(until, in.sources[i].overtaken[in.sources[j]])
		}
	}
	return until
}

// floor is the least watermark of a stream once the job is at rest.
type floor struct {
	watermark int64
	// idle is true if the stream must be idle.
	idle bool
	// delay is the most by which operators hold back the watermark.
	delay int64
	// uneven is true if idle subtasks of an assigner may still be at the watermark of an earlier restore.
	uneven bool
}

// combine returns the lowest floor of the streams that are not idle, or else of those that are.
func combine(floors []floor) floor {
	floors = filtered(floors, func(f floor) bool { return f.watermark != watermark.End })
	if len(floors) == 0 {
		return floor{watermark: watermark.End}
	}
	leaders := floors
	if active := filtered(floors, func(f floor) bool { return !f.idle }); len(active) > 0 {
		leaders = active
	}
	leader := slices.MinFunc(leaders, func(a, b floor) int { return cmp.Compare(a.watermark, b.watermark) })
	combined := leader
	for _, f := range floors { // An idle stream holds a leader that is at most twice its delay ahead.
		held := leader.watermark - 2*f.delay
		if !f.uneven || len(floors) == 1 {
			held = max(held, f.watermark)
		}
		combined.watermark = min(combined.watermark, held)
		combined.uneven = combined.uneven || f.uneven
		combined.delay = max(combined.delay, f.delay)
	}
	return combined
}

func (in *input) floor(s *source) floor {
	switch {
	case in.mayBePaused(s):
		return floor{}
	case s.assigned && s.has("FollowWallClock"): // The subtasks without a split hold event time until they follow.
		return floor{}
	case s.ended():
		return floor{watermark: watermark.End}
	}
	f := combine(mapped(s.splits, func(p *split) floor {
		return floor{watermark: p.reached - in.disorder - 1, idle: p.asleep}
	}))
	if s.assigned {
		f.delay = in.disorder
		f.uneven = true
	}
	return f
}

// behind returns the floor after an operator, given some of its results.
func (f floor) behind(op operator, results []record) floor {
	if f.watermark == watermark.End {
		return f
	}
	if op.hasFewKeys {
		return floor{}
	}
	if op.assigns {
		var newest int64
		for _, v := range results {
			if v.At <= f.watermark {
				newest = max(newest, v.At)
			}
		}
		f.watermark = newest - 1
	}
	f.watermark -= op.delay
	f.delay += op.delay
	return f
}

// checkLate checks that each late record so far has an excuse.
func (j *job) checkLate() error {
	for i, n := range j.nodes {
		for input, from := range n.inputs {
			until := max(j.input.excusedUntil(j.nodes[from].sources, n.sources), j.sparseUntil(j.nodes[from]))
			if err := none("late records", after(until, j.outputs[i].everLate[input].Values())); err != nil {
				return fmt.Errorf("%s (%s), input %s, excused until %d: %w", nodeID(i), n.kind, nodeID(from), until, err)
			}
		}
	}
	return nil
}

func (j *job) isAssignedFolder(source int) bool { return j.sources[source].name == assignedFolder }

// sparseUntil returns the event time up to which the results of a node may be late after a pause, or 0. An assigner with
// few records is overtaken in a pause, while the operators after it still hold results; see docs/internals/event-time.md.
func (j *job) sparseUntil(n node) (until int64) {
	if !n.followsAssigner {
		return 0
	}
	for _, i := range n.sources {
		until = max(until, j.input.sources[i].pausedAt)
	}
	return until
}

// checkWatermarks checks that the watermarks of a job at rest, by operator id, have reached their floors.
func (j *job) checkWatermarks(watermarks map[string]int64) error {
	floors := mapped(j.input.sources, j.input.floor)
	for i := len(floors); i < len(j.nodes); i++ {
		n := j.nodes[i]
		f := combine(mapped(n.inputs, func(from int) floor { return floors[from] }))
		if n.assigns && n.awaitsValues && f.watermark == watermark.End { // An assigner ends only when all its inputs have.
			f = floor{}
		}
		if n.kind == "union" && slices.ContainsFunc(n.sources, j.isAssignedFolder) {
			f = floor{} // The union takes the end of one subtask's file, which need not be the newest.
		}
		f = f.behind(n.operator, j.outputs[i].results.Values())
		floors = append(floors, f)
		if got := watermarks[nodeID(i)]; n.timed && f.watermark > 0 && got < f.watermark {
			return fmt.Errorf("%s (%s) stalls at the watermark %d, want at least %d", nodeID(i), n.kind, got, f.watermark)
		}
	}
	return nil
}
