//go:build long

package windows_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

var everyThird = []stream.Option{stream.Trigger(window.CountTrigger(3))}

func TestW19UnfiredRecordsAreCountedAtTheEnd(t *testing.T) {
	for i, c := range []struct {
		w    window.Assigner
		opts []stream.Option
		want int64 // of five records
	}{
		{window.Global(), everyThird, 2},
		{window.Global(), []stream.Option{stream.Trigger(window.EventTimeTrigger())}, 0},
		{window.Count(3), nil, 2},
		{window.Count(5), nil, 0},
		{window.Count(3, window.EmitPartialAtEnd()), nil, 0},
		{window.SlidingCount(4, 2), nil, 1},
		{window.SlidingCount(2, 6), nil, 1},
		{window.SlidingCount(2, 9), nil, 0},
	} {
		for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
			h := newRig(t, windowtest.Operators[i%len(windowtest.Operators)].Op, c.w, c.opts...)
			h.pushIDs(1, 5)
			h.Restore(h.Snapshot(), streamtest.Parallelism(2), streamtest.Backend(backend))
			h.End()
			if got := h.Counter("recordsNeverFired"); got != c.want {
				t.Errorf("%v on %v: recordsNeverFired is %d, want %d", c.w, backend, got, c.want)
			}
		}
	}
}

func TestUnfiredRecordsAreLoggedAsSkipped(t *testing.T) {
	for _, c := range []struct {
		w     window.Assigner
		opts  []stream.Option
		cause string
	}{
		{window.Tumbling(10 * ms), everyThird, "the window was removed"},
		{window.Global(), everyThird, "the trigger of the global window"},
		{window.Count(3), nil, "EmitPartialAtEnd"},
	} {
		var log bytes.Buffer
		j := jobtest.Run(t, local.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(j *stream.Job) {
			in := jobtest.Script(j, "in", jobtest.R(rec{Key: "k", ID: 1}, 1), jobtest.R(rec{Key: "k", ID: 2}, 2))
			stream.To(windowtest.AggregateFixed(in, "windows", c.w, c.opts...), "out", connector.Discard[string]())
		})
		if n := j.Status().RecordsSkipped; n != 2 {
			t.Errorf("%v: %d records are skipped, want 2", c.w, n)
		}
		for _, want := range []string{"records were skipped", "key k", c.cause} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("%v: the log lacks %q:\n%s", c.w, want, &log)
			}
		}
	}
}
