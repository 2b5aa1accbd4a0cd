//go:build long

package load

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

func TestGoldenSavepointHasAFinishedLoad(t *testing.T) {
	prices, view := streamtest.NewSource[int](t), table.NewView[int, int]()
	prices.Push(1, 11)
	gate := jobtest.NewGate()
	defer gate.Open()
	start := func(path string) *embedded.Job {
		job := jobtest.Job(t, embedded.Options{Parallelism: 1, MaxParallelism: 2, RestorePath: path, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}, func(j *stream.Job) {
			held := stream.Map(prices.Stream(j, "prices"), func(n int) int {
				if n > 11 {
					gate.Wait()
				}
				return n
			})
			table.Serve(table.Latest(byKey(held), "latest"), "view", view)
		})
		done := make(chan error, 1)
		go func() { done <- job.Run(t.Context()) }()
		t.Cleanup(func() { <-done })
		wantFirstAnswer(t, 11, func() (int, bool, error) { return view.Get(t.Context(), 1) })
		return job
	}
	path := golden.Copy(t, "testdata/loaded", func() string {
		path, err := start("").StopWithSavepoint(t.Context(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		return path
	})
	prices.Push(21) // A repeated load would wait at the gate.
	start(path)
}

func TestViewThatIsAddedToAJobWithStateWarns(t *testing.T) {
	gate := jobtest.NewGate()
	prices := func(j *stream.Job) table.Table[int, int] {
		latest := table.Latest(byKey(heldPrices(j, gate)), "latest")
		table.Serve(latest, "old", nil)
		return latest
	}
	path := jobtest.StopAtGate(t, embedded.Options{}, gate, func(j *stream.Job) { prices(j) })
	gate.Open()
	var log bytes.Buffer
	jobtest.Run(t, embedded.Options{RestorePath: path, Logger: warningsTo(&log)}, func(j *stream.Job) { table.Serve(prices(j), "new", nil) })
	if want := `\"new\" is not in the snapshot`; !strings.Contains(log.String(), want) {
		t.Errorf("the warnings lack %s:\n%s", want, &log)
	}
}

func warningsTo(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}
