//go:build long

package stored

import (
	"io"
	"log/slog"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// A step handles one record, and returns a line of output.
type step func(record int64) (string, error)

func (s step) Process(c *stream.Ctx[int64, string], record int64) error {
	line, err := s(record)
	c.Emit(line)
	return err
}

// updating returns a function that keeps a T for each key. The key of a record is its thousands.
func updating[T any](update func(value *T, record int64) string, opts ...state.Option) func(*state.Registry) step {
	return func(r *state.Registry) step {
		v := state.ValueIn[T](r, "value", opts...)
		return func(record int64) (line string, err error) {
			err = v.Update(func(value *T) error { line = update(value, record); return nil })
			return line, err
		}
	}
}

// asJSON stores a state as the JSON form of earlier releases has done.
func asJSON[T any]() state.Option { return state.Codec(codec.JSON[T]()) }

func warningsTo(w io.Writer) runner.Option {
	return runner.WithLogger(slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn})))
}

// inDirectory completes the options of a job that has its checkpoints in dir, and does not restart.
func inDirectory(dir string, opts []runner.Option) []runner.Option {
	return append([]runner.Option{
		runner.WithOption("execution.fail-if-interrupted", "false"), // The tests stop bounded scripts at a gate.
		runner.WithParallelism(1), warningsTo(io.Discard), runner.WithOption("restart-strategy.type", "none"),
		runner.WithOption("execution.checkpointing.dir", dir), runner.WithOption("execution.checkpointing.interval", "1h"),
	}, opts...)
}

// A pipeline turns keyed records into lines.
type pipeline = func(stream.Keyed[int64, int64]) stream.Stream[string]

func processing(newStep func(*state.Registry) step) pipeline {
	return func(in stream.Keyed[int64, int64]) stream.Stream[string] {
		return stream.Process(in, "process", newStep)
	}
}

// scripted returns a job that waits at the gate after its records.
func scripted(p pipeline, records []int64, gate *jobtest.Gate, out *collect.Sink[string]) func(*stream.Job) {
	var script []jobtest.Item[int64]
	for _, record := range records {
		script = append(script, jobtest.R(record, 0))
	}
	script = append(script, jobtest.Hold[int64](gate))
	return func(j *stream.Job) {
		stream.To(p(stream.KeyBy(jobtest.Script(j, "in", script...), func(record int64) int64 { return record / 1000 })), "out", out)
	}
}

// deploy runs a job until it has read the records, and stops it. A restored job skips the records that it has read.
func deploy(t *testing.T, dir string, p pipeline, records []int64, opts ...runner.Option) []string {
	t.Helper()
	gate := jobtest.NewGate()
	out := collect.New[string]()
	h, err := runner.Start(t.Context(), "test", scripted(p, records, gate, out), inDirectory(dir, opts)...)
	expect.NoError(t, err)
	select {
	case <-gate.Reached():
	case <-h.Done():
		t.Fatalf("the job has ended: %v", h.Wait())
	}
	expect.NoError(t, h.Stop(t.Context()))
	expect.NoError(t, h.Wait())
	return out.Values()
}

// deployProcess is deploy for a process function.
func deployProcess(t *testing.T, dir string, newStep func(*state.Registry) step, records []int64, opts ...runner.Option) []string {
	t.Helper()
	return deploy(t, dir, processing(newStep), records, opts...)
}
