//go:build long

package tables

import (
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

func TestGoldenSavepointHasAFinishedLoad(t *testing.T) {
	prices, view := streamtest.NewSource[int](t), table.NewView[int, int]()
	prices.Push(1, 11)
	gate := jobtest.NewGate()
	defer gate.Open()
	start := func(path string) *local.Job {
		job := jobtest.Job(t, local.Options{Parallelism: 1, MaxParallelism: 2, RestorePath: path, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}, func(j *stream.Job) {
			held := stream.Map(prices.Stream(j, "prices"), func(n int) int {
				if n > 11 {
					gate.Wait()
				}
				return n
			})
			table.Serve(table.Latest(byLastDigit(held), "latest"), "view", view)
		})
		done := make(chan error, 1)
		go func() { done <- job.Run(t.Context()) }()
		t.Cleanup(func() { <-done })
		jobtest.WantFirstAnswer(t, 11, func() (int, bool, error) { return view.Get(t.Context(), 1) })
		return job
	}
	path := golden.Copy(t, "testdata/views/loaded", func() string {
		path, err := start("").StopWithSavepoint(t.Context(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		return path
	})
	prices.Push(21) // A repeated load would wait at the gate.
	start(path)
}

// The rows exceed what the queues hold, so repeating them waits for the view.
func TestAddedViewAnswersOnlyWithAllRows(t *testing.T) {
	const rows = 100_000
	in := streamtest.NewSource[int](t)
	view := table.NewView[int, int]()
	added := false
	in.Push(below(rows)...)
	job := streamtest.Start(t, func(j *stream.Job) numbers {
		s := in.Stream(j, "in")
		latest := table.Latest(stream.KeyBy(s, func(n int) int { return n }), "latest")
		table.Serve(latest, "old", nil)
		if added {
			table.Serve(latest, "new", view)
		}
		return stream.Filter(s, func(int) bool { return false })
	})
	job.Stop()
	added = true
	job.Restore()
	for key := 1; key < rows; key += rows / 50 {
		jobtest.WantFirstAnswer(t, key, func() (int, bool, error) { return view.Get(t.Context(), key) })
	}
}
