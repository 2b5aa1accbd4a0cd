//go:build long

package windows_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// closingWindows are the kinds of windows in which a record at 0 has the window [0, 10).
var closingWindows = []struct {
	w    window.Assigner
	opts []stream.Option
}{
	{window.Tumbling(10 * ms), nil},
	{window.Session(10 * ms), nil},
	{window.Tumbling(10 * ms), []stream.Option{stream.Trigger(window.EarlyProcessingTime(time.Hour))}},
	{window.Session(10 * ms), []stream.Option{stream.Trigger(window.EarlyProcessingTime(time.Hour))}},
}

// drainAtGate is saveAtGate with a drain.
func drainAtGate(t *testing.T, gate *jobtest.Gate, build func(*stream.Job)) string {
	o := local.Options{MaxParallelism: 2, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}
	job, done := jobtest.Job(t, o, build), make(chan error, 1)
	go func() { done <- job.Run(t.Context()) }()
	<-gate.Reached()
	path, err := job.DrainWithSavepoint(t.Context(), t.TempDir())
	check(t, err)
	check(t, <-done)
	return path
}

func TestClosedWindowFiresAgainOnlyAfterADrainAndWithAWarning(t *testing.T) {
	for i, c := range closingWindows {
		for _, drained := range []bool{false, true} {
			t.Run(fmt.Sprint(i, "/drained=", drained), func(t *testing.T) {
				eachOperator(t, func(t *testing.T, op operator) {
					var out *collect.Sink[string]
					job := func(source string, opts []stream.Option, items ...jobtest.Item[rec]) func(*stream.Job) {
						out = collect.New[string]()
						return func(j *stream.Job) {
							stream.To(op(jobtest.Script(j, source, items...), "windows", c.w, append(opts, c.opts...)...), "out", out)
						}
					}
					o, gate := local.Options{AllowNonRestoredState: true}, jobtest.NewGate()
					old := job("old", nil, recordAt(1, 0), jobtest.WM[rec](15), jobtest.Hold[rec](gate))
					if drained {
						o.RestorePath = drainAtGate(t, gate, old)
					} else {
						o.RestorePath = saveAtGate(t, gate, old)
					}
					gate = jobtest.NewGate() // The bound must outlast a snapshot that has no watermark.
					o.RestorePath = continueToGate(t, o, gate, job("new", nil, jobtest.Hold[rec](gate)))

					expect := func(opts []stream.Option, at int64, want string, late int64, warned bool) {
						t.Helper()
						var log bytes.Buffer
						o.Parallelism, o.Logger = 2, slog.New(slog.NewTextHandler(&log, nil))
						status := jobtest.Run(t, o, job("third", opts, recordAt(2, at))).Status()
						got := strings.Join(out.Values(), " ")
						if got != want || status.RecordsLate != late || strings.Contains(log.String(), "reopened closed windows") != warned {
							t.Errorf("got %q and %d late records, want %q, %d and warned=%v:\n%s", got, status.RecordsLate, want, late, warned, &log)
						}
					}
					keep := []stream.Option{stream.KeepWindowsClosed(), stream.AllowedLateness(time.Second)}
					if drained {
						expect(nil, 0, "k[0,10)[2]", 0, true)
					} else {
						expect(nil, 0, "", 1, false)
					}
					expect(nil, 20, "k[20,30)[2]", 0, false)
					expect(keep, 0, "", 1, false)
					expect(keep, 20, "k[20,30)[2]", 0, false)
				})
			})
		}
	}
}

func TestHigherLatenessKeepsEveryKindOfWindowClosed(t *testing.T) {
	for _, c := range closingWindows {
		eachOperator(t, func(t *testing.T, op operator) {
			h := newRig(t, op, c.w, c.opts...)
			h.push(1, 0)
			h.watermark(10)
			h.Expect("k[0,10)[1]")
			h = h.successor(op, c.w, append([]stream.Option{stream.AllowedLateness(time.Second)}, c.opts...)...)
			h.push(2, 0)
			h.push(3, 20)
			h.End()
			h.Expect("k[20,30)[3]")
		})
	}
}
