//go:build long

package local_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const (
	burstInput   = 1000
	burstRecords = burstInput * burstInput
)

// burst emits burstRecords records in one call.
func burst(emit func(int64)) {
	for i := range int64(burstRecords) {
		emit(i)
	}
}

// bursting emits a burst for the first record, at once or from a timer.
type bursting struct {
	timers  state.Timers
	onTimer bool
}

func (b bursting) Process(c *stream.Ctx[int64, int64], v int64) error {
	if b.onTimer {
		return b.timers.SetMillis(1)
	}
	if v == 0 {
		burst(c.Emit)
	}
	return nil
}

func (bursting) OnTimer(c *stream.Ctx[int64, int64], _ time.Time) error {
	burst(c.Emit)
	return nil
}

// burstOf returns the output of an operator that emits burstRecords records for one key at once.
func burstOf(j *stream.Job, operator string) stream.Stream[int64] {
	in := stream.From(j, "in", datagen.Source(burstInput, func(i int64) int64 { return i }),
		watermark.Monotonous(func(int64) time.Time { return time.UnixMilli(0) }))
	keyed := stream.KeyBy(in, func(int64) int64 { return 0 })
	switch operator {
	case "window":
		return stream.Apply(keyed, "op", window.Tumbling(time.Hour), func(_ int64, _ window.Span, _ []int64, emit func(int64)) error {
			burst(emit)
			return nil
		})
	case "join":
		return stream.WindowJoin(stream.Connect(keyed, keyed), "op", window.Tumbling(time.Hour), func(a, b int64) int64 { return a*burstInput + b })
	}
	return stream.Process(keyed, "op", func(r *state.Registry) bursting { return bursting{state.EventTimers(r), operator == "timer"} })
}

func TestOutputOfOneCallPassesAShuffleInBoundedMemory(t *testing.T) {
	t.Parallel()
	type ints = stream.Stream[int64]
	shuffles := map[string]func(ints) ints{
		"keyed": passKeyed, "rebalance": stream.Rebalance[int64], "broadcast": stream.Broadcast[int64],
		"custom": func(s ints) ints { return stream.PartitionBy(s, func(v int64, n int) int { return int(v) % n }) },
	}
	for _, c := range []struct {
		operator, shuffle string
		parallelism       int
	}{
		{"process", "keyed", 1}, {"process", "keyed", 64}, {"timer", "keyed", 4}, {"window", "keyed", 16}, {"join", "keyed", 16},
		{"process", "rebalance", 32}, {"timer", "custom", 32}, {"window", "broadcast", 3},
	} {
		virtualTest(t, fmt.Sprint(c), func(t *testing.T) {
			copies := int64(1)
			if c.shuffle == "broadcast" {
				copies = int64(c.parallelism)
			}
			var sent, received atomic.Int64
			resume, end := make(chan struct{}), jobtest.NewGate()
			job := startVirtual(t, c.parallelism, func(j *stream.Job) {
				// This source delays the final checkpoint, which would supersede that of the test.
				stream.To(jobtest.Script(j, "open", jobtest.Hold[int](end)), "nothing", connector.Discard[int]())
				out := stream.Map(burstOf(j, c.operator), func(v int64) int64 { sent.Add(copies); return v })
				stream.To(stream.Map(shuffles[c.shuffle](out), func(v int64) int64 {
					if received.Load() == 0 {
						<-resume
					}
					received.Add(1)
					return v
				}), "out", connector.Discard[int64]())
			})
			elapse(time.Second)
			// The queues hold 32 full batches, and the overdraft 64.
			if n := sent.Load(); n == 0 || n > 110*1024 {
				t.Errorf("%d records wait for consumers that read nothing", n)
			}
			// The other producers send their barriers, so the consumers align during the burst.
			checkpointed := make(chan error)
			go func() { _, err := job.TakeCheckpoint(t.Context()); checkpointed <- err }()
			synctest.Wait()
			close(resume)
			if err := <-checkpointed; err != nil {
				t.Error(err)
			}
			end.Open()
			<-job.done
			if job.err != nil || received.Load() != burstRecords*copies {
				t.Errorf("%d of %d records arrived: %v", received.Load(), burstRecords*copies, job.err)
			}
		})
	}
}

func TestCancellationDoesNotWaitForTheOutputOfOneCall(t *testing.T) {
	t.Parallel()
	for _, shuffled := range []bool{false, true} {
		virtualTest(t, fmt.Sprint("shuffled=", shuffled), func(t *testing.T) {
			var passed atomic.Int64
			t.Cleanup(func() { // The cleanup of startVirtual has canceled the job.
				if n := passed.Load(); n == 0 || n > burstRecords/5 {
					t.Errorf("the next operator has processed %d of %d records", n, burstRecords)
				}
			})
			startVirtual(t, 2, func(j *stream.Job) {
				out := stream.Map(burstOf(j, "process"), func(v int64) int64 { passed.Add(1); return v })
				if shuffled {
					out = passKeyed(out)
				}
				stream.To(out, "out", newCostly(0, ms))
			})
			elapse(time.Second)
		})
	}
}
