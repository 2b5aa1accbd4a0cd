//go:build long

package randomjobs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// holder keeps each record in state, and emits it from an event timer at the record's time plus wait.
type holder struct {
	wait   int64
	held   state.Map[int64, []record]
	timers state.Timers
}

func newHolder(wait int64) func(*state.Registry) *holder {
	return func(r *state.Registry) *holder {
		return &holder{wait, state.MapIn[int64, []record](r, "held"), state.EventTimers(r)}
	}
}

func (h *holder) Process(c *keyedCtx, v record) error       { return h.hold(c, 0, v) }
func (h *holder) ProcessFirst(c *keyedCtx, v record) error  { return h.hold(c, 0, v) }
func (h *holder) ProcessSecond(c *keyedCtx, v record) error { return h.hold(c, 1, v) }

func (h *holder) hold(c *keyedCtx, input int, v record) error {
	if v.At <= c.Watermark() {
		stream.EmitTo(c, lateTags[input], v)
		return nil
	}
	v.At += h.wait
	held, _, err := h.held.Get(v.At)
	return errors.Join(err, h.held.Put(v.At, append(held, v)), h.timers.SetMillis(v.At))
}

func (h *holder) OnTimer(c *keyedCtx, at time.Time) error {
	held, _, err := h.held.Get(at.UnixMilli())
	for _, v := range held {
		c.Emit(v.derived())
	}
	return errors.Join(err, h.held.Remove(at.UnixMilli()))
}

// holding returns an operator with the model of a holder.
func holding(wait int64, build func(site) records) operator {
	return operator{about: fmt.Sprint("wait ", wait), timed: true, build: build, check: func(o outcome) error {
		return same(o.out, mapped(o.bothInputs(), func(v record) record {
			v.At += wait
			return v.derived()
		}))
	}}
}

func drawProcess(r *rand.Rand) operator {
	hold := func(wait int64) operator {
		return holding(wait, func(s site) records {
			return s.divertLate(stream.Process(byKey(s.in[0]), s.id, newHolder(wait)))
		})
	}
	return pick(r, hold(0), hold(3), hold(50), recalling(8), recalling(60))
}

func drawCoProcess(r *rand.Rand) operator {
	wait := pick[int64](r, 0, 3, 50)
	return holding(wait, func(s site) records {
		return s.divertLate(stream.CoProcess(s.connected(), s.id, newHolder(wait)))
	})
}

// drawAssign assigns event time again. The bound must hold for all that a subtask receives, so a holder with one key
// first sorts the records.
func drawAssign(r *rand.Rand) operator {
	bound := pick[int64](r, 0, 10, 60)
	op := holding(0, func(s site) records {
		all := stream.KeyBy(s.in[0], func(record) int64 { return 0 })
		sorted := s.divertLate(stream.Process(all, s.id, newHolder(0), stream.Parallelism(1)))
		return stream.AssignEventTime(sorted, s.id+"-time", watermark.Bounded(millis(bound), record.time))
	})
	op.about = fmt.Sprint("bound ", bound)
	op.single = true
	op.delay = bound
	op.assigns = true
	return op
}

// drawDatedBack is like drawAssign, but gives each record an earlier time. Its results are thus late as soon as another
// input overtakes it. It must read a source, because a branch with few records can be overtaken during a pause.
func drawDatedBack(r *rand.Rand) operator {
	const back, bound = 10, 60
	op := operator{timed: true, single: oneIn(r, 2), delay: back + bound, assigns: true}
	op.hasFewKeys = !op.single
	op.about = fmt.Sprint("dated back, few keys ", op.hasFewKeys)
	var opts []stream.Option
	if op.single {
		opts = append(opts, stream.Parallelism(1))
	}
	dated := func(v record) time.Time { return time.UnixMilli(v.At - back) }
	op.build = func(s site) records {
		all := stream.KeyBy(s.in[0], func(record) int64 { return 0 })
		sorted := s.divertLate(stream.Process(all, s.id, newHolder(0), opts...))
		return stream.AssignEventTime(sorted, s.id+"-time", watermark.Bounded(millis(bound), dated))
	}
	op.check = holding(-back, nil).check
	return op
}
