//go:build long

package reports

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// recovering returns f with a recover that swallows every panic.
func recovering(f numberFunction[int64]) numberFunction[int64] {
	return func(c *numberCtx, n int64) error {
		defer func() { _ = recover() }()
		return f(c, n)
	}
}

// Each record is expanded to several batches, so the later panic passes through the function.
func TestRecoverKeepsExactlyOnce(t *testing.T) {
	const records, each = 10, 5000
	expand := func(n int64, emit func(int64)) {
		defer func() { _ = recover() }()
		for i := range int64(each) {
			emit(n*each + i)
		}
	}
	side := stream.NewTag[int64]("side")
	for name, first := range map[string]func(numbers) numbers{
		"FlatMap": func(s numbers) numbers { return stream.FlatMap(s, expand) },
		"Emit": func(s numbers) numbers {
			return stream.Process(byNumber(s), "first", recovering(func(c *numberCtx, n int64) error { expand(n, c.Emit); return nil }).construct)
		},
		"EmitTo": func(s numbers) numbers {
			return stream.SideOutput(stream.Process(byNumber(s), "first", recovering(func(c *numberCtx, n int64) error {
				expand(n, func(n int64) { stream.EmitTo(c, side, n) })
				return nil
			}).construct), side)
		},
	} {
		for _, later := range []string{"Map", "KeyBy"} {
			t.Run(name+" before "+later, func(t *testing.T) {
				var failed atomic.Bool
				once := func(n int64) error {
					if n == poison && !failed.Swap(true) {
						return errBad
					}
					return nil
				}
				before, after := collect.NewExactlyOnce[int64](), collect.NewExactlyOnce[int64]()
				err := runQuietly(t, func(j *stream.Job) {
					j.Checkpoints(checkpoint.Options{Dir: t.TempDir(), Interval: 100 * time.Millisecond})
					j.Restarts(checkpoint.FixedDelay{Attempts: 1, Delay: time.Millisecond})
					s := first(readNumbers(j, records))
					stream.To(s, "before", before)
					stream.To(failingOperators[later](s, once), "after", after)
				})
				if want := upTo(records * each); err != nil || !slices.Equal(before.Values(), want) || !slices.Equal(after.Values(), want) {
					t.Errorf("committed %d and %d records, want %d in both sinks; error: %v", before.Len(), after.Len(), len(want), err)
				}
			})
		}
	}
}

// The job has no checkpoints, so no snapshot would notice the damaged state.
func TestExhaustedMemoryIsNeitherRecoveredNorDiverted(t *testing.T) {
	for _, wrap := range []func(numberFunction[int64]) numberFunction[int64]{recovering, func(f numberFunction[int64]) numberFunction[int64] { return f }} {
		diverted, large := collect.New[stream.Failure[int64]](), make([]byte, 1<<20)
		err := runQuietly(t, func(j *stream.Job) {
			s := stream.Process(byNumber(readNumbers(j, 40)), "op", func(r *state.Registry) numberFunction[int64] {
				value := state.ValueIn[[]byte](r, "value")
				return wrap(func(*numberCtx, int64) error { return value.Set(large) })
			}, stream.FailuresTo(failedNumbers))
			stream.To(stream.SideOutput(s, failedNumbers), "diverted", diverted)
		}, runner.WithOption("state.backend.heap.memory", "16 mb"))
		if !errors.Is(err, memory.ErrBudget) || diverted.Len() > 0 {
			t.Errorf("got %v and %d diverted records, want ErrBudget and none", err, diverted.Len())
		}
	}
}

func TestRecoveredMisuseOfATagFailsTheJob(t *testing.T) {
	requireHeadline(t, runQuietly(t, func(j *stream.Job) {
		discard(stream.SideOutput(stream.Process(byNumber(readNumbers(j, 1)), "op", recovering(func(c *numberCtx, _ int64) error {
			stream.EmitTo(c, stream.NewTag[string]("side"), "text")
			return nil
		}).construct), stream.NewTag[int64]("side")), "out")

	}), "expects another type")
}
