//go:build long

package windows_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// successor returns a harness that starts from a snapshot of r.
func (r rig) successor(op operator, w window.Assigner, opts ...stream.Option) rig {
	r.t.Helper()
	return newRigWith(r.t, []streamtest.Option{streamtest.From(r.Snapshot())}, op, w, opts...)
}

func TestIncompatibleChangesAreRefused(t *testing.T) {
	session, count := window.Session(5*ms), []stream.Option{stream.Trigger(window.CountTrigger(5))}
	type declaration struct {
		op   operator
		w    window.Assigner
		opts []stream.Option
	}
	declarations := []declaration{
		{windowtest.AggregateFixed, session, nil}, {windowtest.AggregateFlat, session, nil}, {windowtest.Apply, session, nil}, {windowtest.CoGroup, session, nil},
		{windowtest.AggregateFixed, session, count}, {windowtest.AggregateFixed, session, []stream.Option{stream.Trigger(window.Purging(window.CountTrigger(5)))}},
		{windowtest.AggregateFixed, window.Session(5*ms, window.ProcessingTime()), nil},
		{windowtest.AggregateFixed, window.Tumbling(5 * ms), nil}, {windowtest.AggregateFixed, window.Tumbling(5 * ms), count},
		{windowtest.AggregateFixed, window.Count(3), nil}, {windowtest.AggregateFixed, window.Count(4), nil},
		{windowtest.AggregateFixed, window.Days(time.FixedZone("zone", 0)), nil},
		{windowtest.AggregateFixed, window.Days(time.FixedZone("zone", 0), window.Offset(6*time.Hour)), nil},
		{windowtest.AggregateFixed, window.Months(time.FixedZone("zone", 0), window.Offset(-6*time.Hour)), nil},
	}
	for i, old := range declarations {
		h := newRig(t, old.op, old.w, old.opts...)
		h.push(1, 1)
		for j, d := range declarations {
			next := h.successor(d.op, d.w, d.opts...)
			if err := next.Try(next.End); errors.Is(err, state.ErrIncompatible) == (i == j) || i == j && err != nil {
				t.Errorf("from declaration %d to %d: error %v", i, j, err)
			}
		}
	}
}

func TestChangedRulesOfATimeZoneAreRefused(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.Days(time.FixedZone("zone", 0)))
	h.push(1, 1)
	h = h.successor(windowtest.AggregateFixed, window.Days(time.FixedZone("zone", 3600)))
	expectError(t, h.Try(h.End), "the time zone has changed")
}

func TestGapAndLatenessMayChange(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.Session(5*ms), stream.AllowedLateness(time.Second))
		h.push(1, 0)
		h.watermark(6)
		h.Expect("k[0,5)[1]")
		h = h.successor(op, window.Session(20*ms))
		h.push(2, 3)
		h.watermark(23)
		h.Expect("k[0,23)[1 2]")
	})
}

func TestHigherLatenessReopensNoExpiredWindow(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		w := window.Sliding(20*ms, 10*ms)
		h := newRig(t, op, w)
		h.push(1, 5)
		h.push(2, 15)
		h.watermark(20)
		h.Expect("k[-10,10)[1]", "k[0,20)[1 2]")
		h = h.successor(op, w, stream.AllowedLateness(60*ms))
		h = h.successor(op, w, stream.AllowedLateness(60*ms))
		h.push(3, 16)
		h.push(4, 6)
		h.watermark(40)
		h.push(5, 17)
		h.End()
		h.Expect("k[10,30)[2 3]", "k[10,30)[2 3 5]")
	})
}

func TestMigrateAccumulatorOfSessions(t *testing.T) {
	h := newRig(t, windowtest.AggregateFlat, window.Session(5*ms))
	h.push(1, 0)
	h.push(2, 8)
	h = h.successor(windowtest.AggregateFixed, window.Session(5*ms), stream.MigrateAccumulator(bitsOfList))
	h.push(3, 4)
	h.End()
	h.Expect("k[0,13)[1 2 3]")
}

func TestRecordCodec(t *testing.T) {
	h := newRig(t, windowtest.CoGroup, window.Session(5*ms), stream.RecordCodec(codec.JSON[rec]()))
	h.push(1, 0)
	h.push(2, 8)
	h = h.successor(windowtest.CoGroup, window.Session(5*ms))
	h.push(3, 4)
	h.End()
	h.Expect("k[0,13)[1 2 3]")
}

// unsized declares a varying size as -1 instead of 0.
type unsized struct{ codec.Codec[rec] }

func (unsized) Format() codec.Format { return codec.Format{ID: "unsized", Version: 1, Size: -1} }

func TestRecordCodecWithNegativeSize(t *testing.T) {
	h := newRig(t, windowtest.CoGroup, window.Session(5*ms), stream.RecordCodec[rec](unsized{codec.JSON[rec]()}))
	h.push(1, 0)
	h.push(2, 4)
	h.End()
	h.Expect("k[0,9)[1 2]")
}

func TestProcessingTimeWindowsFireInBatchMode(t *testing.T) {
	w := window.Sliding(3*time.Hour, time.Hour, window.ProcessingTime())
	for _, opts := range [][]stream.Option{nil, {stream.Trigger(window.EarlyProcessingTime(ms))}} {
		out := collect.New[string]()
		jobtest.Run(t, local.Options{RuntimeMode: stream.Batch}, func(j *stream.Job) {
			stream.To(windowtest.AggregateFixed(stream.FromSlice(j, "in", []rec{{ID: 1}, {ID: 2}}), "windows", w, opts...), "out", out)
		})
		if got := out.Values(); len(got) != 3 {
			t.Errorf("got %q, want a result for each of three windows", got)
		}
	}
}

// goldenJob has every state of the window operators. Only the record 3 follows the gate.
func goldenJob(out *collect.Sink[string], gate *jobtest.Gate) func(*stream.Job) {
	return func(j *stream.Job) {
		record := func(id, at int64) jobtest.Item[rec] { return jobtest.R(rec{Key: "k", ID: id}, at) }
		in := jobtest.Script(j, "in", record(1, 0), record(2, 8), jobtest.Hold[rec](gate), record(3, 4))
		stream.To(stream.Union(
			windowtest.AggregateFixed(in, "sessions", window.Session(5*ms)),
			windowtest.AggregateFlat(in, "cumulative", window.Cumulative(10*ms, 5*ms)),
			windowtest.Apply(in, "count", window.Count(4, window.EmitPartialAtEnd())),
			windowtest.CoGroup(in, "triggered", window.Tumbling(20*ms), stream.Trigger(window.CountTrigger(3))),
		), "out", out)
	}
}

func stopAtGate(t *testing.T) string {
	gate := jobtest.NewGate()
	return saveAtGate(t, gate, goldenJob(collect.New[string](), gate))
}

// saveAtGate runs a job until its source reaches the gate, and stops it with a savepoint.
func saveAtGate(t *testing.T, gate *jobtest.Gate, build func(*stream.Job)) string {
	return continueToGate(t, local.Options{}, gate, build)
}

// continueToGate is saveAtGate with options, such as a snapshot to restore.
func continueToGate(t *testing.T, o local.Options, gate *jobtest.Gate, build func(*stream.Job)) string {
	o.MaxParallelism = 2
	return jobtest.StopAtGate(t, o, gate, build)
}

func TestGoldenSnapshot(t *testing.T) {
	fresh := stopAtGate(t)
	copied := golden.Copy(t, "testdata/golden/windows1", func() string { return fresh })
	want := []string{"k[0,10)[1 2 3]", "k[0,13)[1 2 3]", "k[0,20)[1 2 3]", "k[0,5)[1 3]", "k[1 2 3]"}
	for path, mode := range map[string]stream.RuntimeMode{fresh: stream.Batch, copied: stream.Streaming} {
		expectEntries(t, path)
		out, gate := collect.New[string](), jobtest.NewGate()
		gate.Open()
		jobtest.Run(t, local.Options{Parallelism: 2, RuntimeMode: mode, RestorePath: path}, goldenJob(out, gate))
		if got := slices.Sorted(slices.Values(out.Values())); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", mode, got, want)
		}
	}
}

// expectEntries checks what weir inspect shows.
func expectEntries(t *testing.T, path string) {
	s, err := savepoint.Open(t.Context(), path)
	check(t, err)
	for _, c := range []struct{ operator, state, want string }{
		{"sessions", "windows", "[{Start 0} {End 5}]=[{Bits [2 0 0 0]} {N 1}];[{Start 8} {End 13}]=[{Bits [4 0 0 0]} {N 1}];"},
		{"count", "windows", "[{Start 0} {End 2}]=[{ID 0} {Records 2}];"},
		{"count", "latest", "<nil>=8;"},
		{"triggered", "second", "[{Run 19} {Index 0}]=[{Key k} {ID 1} {Gap 0}];"},
		{"triggered", "triggers", "[{Start 0} {End 20}]=[{EventTimer 9223372036854775807} {ProcessingTimer 9223372036854775807} {Records 2} {Unfired 2} {State [2 0]}];"},
	} {
		got := ""
		for e, err := range s.Entries(t.Context(), c.operator, c.state) {
			check(t, err)
			got += fmt.Sprintf("%v=%v;", e.MapKey, e.Value)
		}
		if got != c.want {
			t.Errorf("%s/%s holds %s, want %s", c.operator, c.state, got, c.want)
		}
	}
}

// A backfill lifts the stored watermark, so its records are on time for windows that have fired,
// also if the new job allows no lateness.
func TestARecordReopensAFiredWindowAfterARestore(t *testing.T) {
	record := func(key string, id int64) jobtest.Item[rec] { return jobtest.R(rec{Key: key, ID: id}, 1) }
	for _, w := range []window.Assigner{window.Tumbling(5 * ms), window.Session(4 * ms)} {
		eachOperator(t, func(t *testing.T, op operator) {
			job := func(source string, lateness time.Duration, out *collect.Sink[string], items ...jobtest.Item[rec]) func(*stream.Job) {
				return func(j *stream.Job) {
					stream.To(op(jobtest.Backfill(j, source, items...), "windows", w, stream.AllowedLateness(lateness)), "out", out)
				}
			}
			out, gate := collect.New[string](), jobtest.NewGate()
			path := saveAtGate(t, gate, job("old", time.Second, out, record("a", 1), record("b", 2), jobtest.WM[rec](10), jobtest.Hold[rec](gate)))
			if got := out.Values(); len(got) != 2 {
				t.Fatalf("before the restore: got %q, want two results", got)
			}
			for _, lateness := range []time.Duration{time.Second, 0} {
				out, gate = collect.New[string](), jobtest.NewGate()
				o := local.Options{Parallelism: 1, RestorePath: path, AllowNonRestoredState: true}
				o.RestorePath = continueToGate(t, o, gate,
					job("new", lateness, out, record("a", 3), record("b", 4), jobtest.WM[rec](10), jobtest.Hold[rec](gate)))
				got := slices.Sorted(slices.Values(out.Values()))
				if len(got) != 2 || !strings.HasSuffix(got[0], "[1 3]") || !strings.HasSuffix(got[1], "[2 4]") {
					t.Errorf("%v, lateness %v: got %q, want the updated results of both keys", w, lateness, got)
				}
				want := "[1 3 5]"
				out = collect.New[string]()
				if lateness == 0 {
					want = "[5]" // The window has been removed.
				}
				jobtest.Run(t, o, job("third", lateness, out, record("a", 5)))
				if got := out.Values(); len(got) != 1 || !strings.HasSuffix(got[0], want) {
					t.Errorf("%v, lateness %v: got %q after the second restore, want %s", w, lateness, got, want)
				}
			}
		})
	}
}

// The second run stores a watermark before the end of windows that the first run has fired and kept.
func TestARecordReopensAFiredWindowBehindARestoredWatermark(t *testing.T) {
	record := func(key string, id int64) jobtest.Item[rec] { return jobtest.R(rec{Key: key, ID: id}, 3) }
	for _, w := range []window.Assigner{window.Tumbling(5 * ms), window.Sliding(10*ms, 5*ms), window.Session(4 * ms)} {
		eachOperator(t, func(t *testing.T, op operator) {
			var out *collect.Sink[string]
			job := func(source string, lateness time.Duration, items ...jobtest.Item[rec]) func(*stream.Job) {
				out = collect.New[string]()
				return func(j *stream.Job) {
					stream.To(op(jobtest.Backfill(j, source, items...), "windows", w, stream.AllowedLateness(lateness)), "out", out)
				}
			}
			o, gate := local.Options{Parallelism: 1, AllowNonRestoredState: true}, jobtest.NewGate()
			o.RestorePath = saveAtGate(t, gate, job("old", time.Second, record("a", 1), record("b", 2), jobtest.WM[rec](20), jobtest.Hold[rec](gate)))
			gate = jobtest.NewGate()
			o.RestorePath = continueToGate(t, o, gate, job("new", 0, jobtest.WM[rec](1), jobtest.Hold[rec](gate)))
			gate.Open()
			for _, o.StateBackend = range []local.Backend{local.Heap, local.LSM} {
				jobtest.Run(t, o, job("new", 0, jobtest.WM[rec](1), jobtest.Hold[rec](gate), record("a", 3), record("b", 4)))
				for _, want := range []string{"[1 3]", "[2 4]"} {
					if got := out.Values(); !strings.Contains(strings.Join(got, ""), want) {
						t.Errorf("%v, %v: got %q, want a result with %s", w, o.StateBackend, got, want)
					}
				}
			}
		})
	}
}
