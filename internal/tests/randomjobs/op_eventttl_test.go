//go:build long

package randomjobs

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// recaller keeps each record in a list with a time to live in event time. A timer at the time of each record emits the
// sum of the ids that it sees up to that time, which does not depend on the order of arrival.
type recaller struct {
	recent state.List[record]
	timers state.Timers
}

func (f *recaller) Process(c *keyedCtx, v record) error {
	if v.At <= c.Watermark() {
		stream.EmitTo(c, lateTags[0], v)
		return nil
	}
	return errors.Join(f.recent.Add(v), f.timers.SetMillis(v.At))
}

func (f *recaller) OnTimer(c *keyedCtx, at time.Time) error {
	recent, err := f.recent.Get()
	c.Emit(recalled(c.Key(), at.UnixMilli(), recent))
	return err
}

func recalled(key, at int64, recent []record) record {
	var sum int64
	for _, v := range recent {
		if v.At <= at {
			sum += v.ID
		}
	}
	result := numberResult(key, sum)
	result.At = at
	return result
}

// recalling returns an operator with the model of a recaller.
func recalling(ttl int64) operator {
	newRecaller := func(r *state.Registry) *recaller {
		return &recaller{state.ListIn[record](r, "recent", state.TTL(millis(ttl), state.InEventTime)), state.EventTimers(r)}
	}
	return operator{
		about: fmt.Sprint("time to live in event time ", ttl),
		timed: true,
		build: func(s site) records { return s.divertLate(stream.Process(byKey(s.in[0]), s.id, newRecaller)) },
		check: func(o outcome) error {
			var want []record
			for key, all := range grouped(o.in[0], record.key) {
				for at := range grouped(all, func(v record) int64 { return v.At }) {
					want = append(want, recalled(key, at, filtered(all, func(v record) bool { return v.At+ttl > at })))
				}
			}
			return same(o.out, want)
		},
	}
}
