//go:build unix && (long || killpoints)

package killmatrix

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// throughAllState passes the readings on unchanged, but holds each of them in every kind of state
// for a while. A restore that loses or repeats state therefore loses or repeats readings.
func throughAllState(s *stream.Job, in stream.Keyed[int64, reading]) stream.Keyed[int64, reading] {
	timed := stream.Process(in, "timers", func(r *state.Registry) *timerBuffer {
		return &timerBuffer{state.ListIn[reading](r, "held"), state.EventTimers(r)}
	})
	listed := stream.ProcessUnkeyed(timed, "list", func(r *state.Registry) *listBuffer {
		return &listBuffer{stored: state.OperatorListIn[reading](r, "held")}
	})
	united := stream.ProcessUnkeyed(listed, "union", func(r *state.Registry) *unionBuffer {
		return &unionBuffer{stored: state.UnionListIn[reading](r, "held")}
	})
	known := make([]int64, keys)
	for i := range known {
		known[i] = int64(i)
	}
	connected := stream.Connect(stream.KeyBy(united, reading.key), stream.Broadcast(stream.FromSlice(s, "keys", known)))
	admitted := stream.KeyedBroadcastProcess(connected, "broadcast", func(r *state.Registry) *keyGate {
		return &keyGate{state.BroadcastIn[int64, bool](r, "known"), state.ListIn[reading](r, "held")}
	})
	return stream.KeyBy(admitted, reading.key)
}

// timerBuffer holds each reading in keyed state until the timer for its event time fires.
type timerBuffer struct {
	held   state.List[reading]
	timers state.Timers
}

func (b *timerBuffer) Process(_ *stream.Ctx[int64, reading], r reading) error {
	return errors.Join(b.held.Add(r), b.timers.SetMillis(r.At))
}

func (b *timerBuffer) OnTimer(ctx *stream.Ctx[int64, reading], at time.Time) error {
	held, err := b.held.Get()
	if err != nil {
		return err
	}
	return b.held.Update(slices.DeleteFunc(held, func(r reading) bool {
		due := r.At == at.UnixMilli()
		if due {
			ctx.Emit(r)
		}
		return due
	}))
}

// delayLine holds the newest readings of a subtask.
type delayLine struct{ held []reading }

func (d *delayLine) Process(ctx *stream.Ctx[stream.NoKey, reading], r reading) error {
	const length = 10
	for d.held = append(d.held, r); len(d.held) > length; d.held = d.held[1:] {
		ctx.Emit(d.held[0])
	}
	return nil
}

func (d *delayLine) EndInput(ctx *stream.Ctx[stream.NoKey, reading]) error {
	for _, r := range d.held {
		ctx.Emit(r)
	}
	d.held = nil
	return nil
}

// listBuffer stores its delay line in operator list state.
type listBuffer struct {
	delayLine
	stored state.OperatorList[reading]
}

func (b *listBuffer) Initialize(*stream.Runtime) error {
	b.held = b.stored.Get()
	return nil
}

func (b *listBuffer) Snapshot() error {
	b.stored.Update(b.held)
	return nil
}

// unionBuffer stores its delay line in union list state, and restores its share of all readings.
type unionBuffer struct {
	delayLine
	stored state.UnionList[reading]
}

func (b *unionBuffer) Initialize(rt *stream.Runtime) error {
	for r := range b.stored.All() {
		if int(r.Index)%rt.Parallelism() == rt.Subtask() {
			b.held = append(b.held, r)
		}
	}
	return nil
}

func (b *unionBuffer) Snapshot() error {
	b.stored.Clear()
	for _, r := range b.held {
		b.stored.Add(r)
	}
	return nil
}

// keyGate holds the readings of a key until the key is in broadcast state. Each key is broadcast
// once, at the start of the job.
type keyGate struct {
	known state.Broadcast[int64, bool]
	held  state.List[reading]
}

func (g *keyGate) Process(ctx *stream.Ctx[int64, reading], r reading) error {
	known, err := g.known.Contains(r.Key)
	if err != nil {
		return err
	}
	if !known {
		return g.held.Add(r)
	}
	ctx.Emit(r)
	return nil
}

func (g *keyGate) ProcessBroadcast(ctx *stream.Ctx[int64, reading], key int64) error {
	if err := g.known.Put(key, true); err != nil {
		return err
	}
	return ctx.EachKey(func(current int64) error {
		if current != key {
			return nil
		}
		held, err := g.held.Get()
		for _, r := range held {
			ctx.Emit(r)
		}
		return errors.Join(err, g.held.Update(nil))
	})
}

// history keeps the last numbers of a key in a map and in a list, which are large enough to spill.
type history struct {
	recent state.Map[int64, string]
	round  state.List[string]
}

func newHistory(r *state.Registry) *history {
	return &history{state.MapIn[int64, string](r, "recent"), state.ListIn[string](r, "round")}
}

// add adds the number n. If the collections do not hold exactly the numbers before n, add fails the job permanently.
func (h *history) add(n int64) error {
	const kept = 6
	text := func(n int64) string { return fmt.Sprintf("%1100d", n) }
	var want []string
	for i := max(n-kept, 0); i < n; i++ {
		want = append(want, text(i))
	}
	round, err := h.round.Get()
	if !slices.Equal(slices.Collect(h.recent.Values()), want) || !slices.Equal(round, want[len(want)-int(n%kept):]) {
		return errors.Join(fmt.Errorf("%w: the history before the number %d is wrong", connector.ErrFatal, n), err, h.recent.Err())
	}
	err = errors.Join(h.recent.Put(n, text(n)), h.recent.Remove(n-kept), h.round.Add(text(n)))
	if n%kept == kept-1 {
		return errors.Join(err, h.round.Clear())
	}
	return err
}
