//go:build long

package local_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

func backlog(j *stream.Job) stream.Stream[int64] {
	return stream.From(j, "in", datagen.Source(1<<40, func(i int64) int64 { return i }))
}

// costly is a sink whose calls take a fixed time plus a time per record.
type costly struct {
	connector.Sink[int64, connector.NoCommit]
	connector.Writer[int64, connector.NoCommit]
	perCall, perRecord time.Duration
	// free is how many records take no time before the others do.
	free int
}

func newCostly(perCall, perRecord time.Duration) *costly {
	s := &costly{Sink: connector.Discard[int64](), perCall: perCall, perRecord: perRecord}
	s.Writer, _ = s.Sink.NewWriter(nil)
	return s
}

func (s *costly) NewWriter(connector.SinkContext) (connector.Writer[int64, connector.NoCommit], error) {
	return s, nil
}

func (s *costly) Write(vals []int64, _ []int64) error {
	if s.free > 0 {
		s.free -= len(vals)
		return nil
	}
	elapse(s.perCall + time.Duration(len(vals))*s.perRecord)
	return nil
}

// checkpointWithin takes a checkpoint and expects it to complete in time.
func (v *virtualJob) checkpointWithin(limit time.Duration) {
	v.t.Helper()
	began := time.Now()
	if _, err := v.TakeCheckpoint(v.t.Context()); err != nil {
		v.t.Fatal(err)
	}
	if took := time.Since(began); took > limit {
		v.t.Errorf("a checkpoint took %v, want at most %v", took, limit)
	}
}

func TestSlowFunctionOnABacklogCompletesCheckpointsAndStops(t *testing.T) {
	t.Parallel()
	slowFunctionOnABacklog(t, 4)
	slowFunctionOnABacklog(t, 16)
}

func slowFunctionOnABacklog(t *testing.T, parallelism int) {
	t.Helper()
	type ints = stream.Stream[int64]
	slow := func(s ints) ints {
		return stream.Map(s, func(v int64) int64 { elapse(20 * ms); return v })
	}
	fanOut := func(s ints, n int) ints {
		return stream.FlatMap(s, func(v int64, emit func(int64)) {
			for range n {
				emit(v)
			}
		})
	}
	for name, shape := range map[string]func(ints) ints{
		"chained":                      slow,
		"chained after a flat map":     func(s ints) ints { return slow(fanOut(s, 1)) },
		"after a shuffle":              func(s ints) ints { return slow(stream.Rebalance(s)) },
		"after two shuffles":           func(s ints) ints { return slow(stream.Rebalance(fanOut(stream.Rebalance(s), 1))) },
		"after a fan-out":              func(s ints) ints { return slow(stream.Rebalance(fanOut(s, 10))) },
		"chained after a keyed stream": func(s ints) ints { return slow(passKeyed(s)) },
		"in the sink":                  nil,
	} {
		virtualTest(t, fmt.Sprint(name, " at parallelism ", parallelism), func(t *testing.T) {
			job := startVirtual(t, parallelism, func(j *stream.Job) {
				if shape == nil {
					stream.To(stream.Rebalance(backlog(j)), "out", newCostly(0, 20*ms))
				} else {
					stream.To(shape(backlog(j)), "out", connector.Discard[int64]())
				}
			})
			began := time.Now()
			for range 5 {
				elapse(time.Second)
				job.checkpointWithin(2 * time.Second)
			}
			// Short queues must not leave the slow subtasks without work.
			if out, possible := job.Status().RecordsOut, int64(parallelism)*int64(time.Since(began)/(20*ms)); out < possible*7/10 {
				t.Errorf("%d records of %d possible were processed", out, possible)
			}
			began = time.Now()
			job.Suspend()
			<-job.done
			if job.err != nil || time.Since(began) > 2*time.Second {
				t.Errorf("the stop took %v and ended with %v", time.Since(began), job.err)
			}
		})
	}
}

type passing struct{}

func (passing) Process(c *stream.Ctx[int64, int64], v int64) error { c.Emit(v); return nil }

func passKeyed(s stream.Stream[int64]) stream.Stream[int64] {
	return stream.Process(stream.KeyBy(s, func(v int64) int64 { return v }), "pass", func(*state.Registry) passing { return passing{} })
}

func TestFunctionThatTurnsSlowRecoversAfterWhatWasQueued(t *testing.T) {
	t.Parallel()
	virtualTest(t, "after a shuffle", func(t *testing.T) {
		var seen atomic.Int64
		job := startVirtual(t, 1, func(j *stream.Job) {
			stream.To(stream.Map(stream.Rebalance(backlog(j)), func(v int64) int64 {
				if seen.Add(1) > 100_000 {
					elapse(20 * ms)
				}
				return v
			}), "out", connector.Discard[int64]())
		})
		// The queue holds eight full batches; one more is in each subtask, and one is overdraft.
		elapse(11 * 1024 * 20 * ms)
		job.checkpointWithin(time.Second)
	})
	virtualTest(t, "in a sink", func(t *testing.T) {
		sink := newCostly(0, 50*ms)
		sink.free = 100_000
		job := startVirtual(t, 1, func(j *stream.Job) { stream.To(stream.Rebalance(backlog(j)), "out", sink) })
		elapse(11 * 1024 * 50 * ms)
		job.checkpointWithin(3 * time.Second)
	})
}

func TestFixedCostOfASinkDoesNotShrinkBatches(t *testing.T) {
	t.Parallel()
	for _, shuffled := range []bool{false, true} {
		virtualTest(t, fmt.Sprint("shuffled=", shuffled), func(t *testing.T) {
			const perCall = 500 * ms
			job := startVirtual(t, 1, func(j *stream.Job) {
				s := backlog(j)
				if shuffled {
					s = stream.Rebalance(passKeyed(s))
				}
				stream.To(s, "out", newCostly(perCall, 0))
			})
			elapse(200 * perCall)
			before := job.Status().RecordsOut
			elapse(100 * perCall)
			if size := (job.Status().RecordsOut - before) / 100; size < 500 {
				t.Errorf("%d records per call, want batches that are at least half full", size)
			}
		})
	}
}

// busyTimer sets a processing-time timer that is always due when the last one returns.
type busyTimer struct{ timers state.Timers }

func (f busyTimer) Process(c *stream.Ctx[int, int], _ time.Time) error {
	f.timers.Set(c.ProcessingTime())
	return nil
}

func (f busyTimer) OnTimer(_ *stream.Ctx[int, int], at time.Time) error {
	elapse(20 * ms)
	f.timers.Set(at.Add(10 * ms))
	return nil
}

func TestTimersThatAreAlwaysDueLetBarriersPass(t *testing.T) {
	t.Parallel()
	virtualTest(t, "processing time", func(t *testing.T) {
		tp := &topic{}
		tp.put(0, time.Now())
		job := startVirtual(t, 1, func(j *stream.Job) {
			keyed := stream.KeyBy(stream.From(j, "in", tp), func(time.Time) int { return 0 })
			stream.To(stream.Process(keyed, "busy", func(r *state.Registry) busyTimer { return busyTimer{state.ProcessingTimers(r)} }), "out", connector.Discard[int]())
		})
		elapse(5 * time.Second)
		job.checkpointWithin(time.Second)
	})
}
