//go:build long

package windows_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// century is the size of a processing-time window that the clock does not end during a test.
const century = 100 * 365 * 24 * time.Hour

// hazelcast/hazelcast-jet#1152: the records are in order, and the second is exactly one gap after the first. A live
// source sends a watermark between them, and a backlog has none.
func TestSessionsAreTheSameLiveAndInABacklog(t *testing.T) {
	for name, opts := range map[string][]stream.Option{
		"default trigger":  nil,
		"allowed lateness": {stream.AllowedLateness(time.Second)},
		"early trigger":    {stream.Trigger(window.EarlyProcessingTime(time.Hour))},
		"purging trigger":  {stream.Trigger(window.Purging(window.EventTimeTrigger()))},
		"batches":          {stream.Trigger(window.BatchTrigger(10, time.Hour))},
	} {
		t.Run(name, func(t *testing.T) {
			eachOperator(t, func(t *testing.T, op operator) {
				for _, live := range []bool{false, true} {
					h := newRig(t, op, window.Session(30*ms), opts...)
					h.push(1, 0)
					if live {
						h.watermark(29)
						h.Rescale(2)
					}
					h.push(2, 30)
					h.watermark(59)
					h.expectTimed()
					h.watermark(60)
					h.expectTimed("k[0,60)[1 2]@59")
				}
			})
		})
	}
}

func TestResultOfASessionIsOnTimeForTheNextWindow(t *testing.T) {
	h := newRig(t, sumOfCounts(window.Session(30*ms)), window.Tumbling(30*ms))
	h.push(1, 0)
	h.watermark(29)
	h.watermark(30)
	h.Expect("30=1")
}

func TestProcessingTimeWindowsFireAtTheEndOfTheInput(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.Tumbling(time.Minute, window.ProcessingTime()))
		h.push(1, 0)
		h.End()
		h.Expect("k[0,60000)[1]")
	})
}

// In the snapshot, the watermark 29 has fired the session of "a", and that of "b" has a timer at 39. One of the
// processing-time windows is described with "partial-at-end".
func TestGoldenSessionsAndProcessingTimeWindows(t *testing.T) {
	job := func(out *collect.Sink[string], gate *jobtest.Gate) func(*stream.Job) {
		return func(j *stream.Job) {
			record := func(key string, id, at int64) jobtest.Item[rec] { return jobtest.R(rec{Key: key, ID: id}, at) }
			in := jobtest.Script(j, "in", record("a", 1, 0), record("b", 2, 10), jobtest.WM[rec](29), jobtest.Hold[rec](gate),
				jobtest.WM[rec](39), record("b", 3, 40))
			sessions, late := window.Session(30*ms), stream.AllowedLateness(time.Second)
			stream.To(stream.Union(
				windowtest.Apply(in, "sessions", sessions, late),
				windowtest.Apply(in, "triggered", sessions, late, stream.Trigger(window.EarlyEventTime(time.Hour))),
				windowtest.Apply(in, "clock", window.Tumbling(century, window.ProcessingTime())),
				windowtest.Apply(in, "partial", window.Tumbling(century, window.ProcessingTime())),
			), "out", out)
		}
	}
	path := golden.Copy(t, "testdata/golden/ends1", func() string {
		gate := jobtest.NewGate()
		return saveAtGate(t, gate, job(collect.New[string](), gate))
	})
	want := []string{"a[0,3153600000000)[1]", "b[0,3153600000000)[2 3]", "b[10,70)[2 3]"}
	want = slices.Sorted(slices.Values(slices.Repeat(want, 2)))
	for _, backend := range []local.Backend{local.Heap, local.LSM} {
		out, gate := collect.New[string](), jobtest.NewGate()
		gate.Open()
		jobtest.Run(t, local.Options{Parallelism: 2, StateBackend: backend, RestorePath: path}, job(out, gate))
		if got := slices.Sorted(slices.Values(out.Values())); !slices.Equal(got, want) {
			t.Errorf("%v: got %q, want %q", backend, got, want)
		}
	}
}
