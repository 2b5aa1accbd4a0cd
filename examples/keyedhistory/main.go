// Command keyedhistory shows keyed list state. For every record, the job emits the history of that
// record's key.
//
//	go run ./examples/keyedhistory run
package main

import (
	"fmt"

	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// reading is a value that a user sent.
type reading struct {
	User  string
	Value int
}

func (r reading) String() string { return fmt.Sprintf("(%s,%d)", r.User, r.Value) }

// history holds the readings that one user has sent so far.
type history []reading

func (h history) String() string { return sample.List(h) }

// recorder appends each record to its key's list and emits the list.
type recorder struct{ seen state.List[int] }

func newRecorder(r *state.Registry) *recorder {
	return &recorder{seen: state.ListIn[int](r, "seen")}
}

func (f *recorder) Process(ctx *stream.Ctx[string, history], r reading) error {
	if err := f.seen.Add(r.Value); err != nil {
		return err
	}
	values, err := f.seen.Get()
	if err != nil {
		return err
	}
	h := make(history, len(values))
	for i, v := range values {
		h[i] = reading{ctx.Key(), v}
	}
	ctx.Emit(h)
	return nil
}

func histories(job *stream.Job) stream.Stream[history] {
	job.Parallelism(2)
	readings := stream.FromSlice(job, "readings", []reading{
		{"userA", 10}, {"userB", 15}, {"userC", 5},
		{"userA", 20}, {"userB", 25}, {"userC", 15},
		{"userA", 30}, {"userB", 35}, {"userC", 25},
	})
	byUser := stream.KeyBy(readings, func(r reading) string { return r.User })
	return stream.Process(byUser, "history", newRecorder)
}

func build(job *stream.Job) { stream.Print(histories(job), "history") }

func main() { runner.Main("keyedhistory", build) }
