//go:build long

package windows_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// ownPeriods puts a record into a tumbling window that is as long as its gap.
var ownPeriods = window.By(windowtest.PeriodOf(windowtest.GapOf))

// pushIn sends a record of the key "k" for a window of ownPeriods with a length.
func (r rig) pushIn(length, id, at int64) {
	r.t.Helper()
	r.PushAt(time.UnixMilli(at), rec{Key: "k", ID: id, Gap: length})
}

func itemIn(length, id, at int64) jobtest.Item[rec] {
	return jobtest.R(rec{Key: "k", ID: id, Gap: length}, at)
}

func TestCustomWindowsThatShareBoundsAreSeparate(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, ownPeriods, stream.AllowedLateness(5*ms))
		h.pushIn(20, 1, 15)
		h.pushIn(10, 2, 15)
		h.pushIn(10, 3, 5)
		h.pushIn(20, 4, 5)
		h.pushIn(4, 5, 13)
		h.watermark(19)
		h.expectTimed("k[0,10)[3]@9", "k[12,16)[5]@15", "k[0,20)[1 4]@19", "k[10,20)[2]@19")
		h.pushIn(10, 6, 5)
		h.pushIn(20, 7, 5)
		h.End()
		h.expectTimed("k[0,20)[1 4 7]@19")
		if h.Late() != 1 {
			t.Errorf("%d records are late, want 1", h.Late())
		}
	})
}

func TestCustomWindowsLeaveNoState(t *testing.T) {
	purging := stream.Trigger(window.Purging(window.EventTimeTrigger()))
	eachOperator(t, func(t *testing.T, op operator) {
		for _, opt := range []stream.Option{minus, purging} {
			s := newSubtask(t, op, ownPeriods, stream.AllowedLateness(5*ms), stream.EmitEmptyWindows(30*ms), opt)
			s.send([]rec{{ID: 1, Gap: 20}, {ID: 2, Gap: 10}, {ID: 3, Gap: 10}, {ID: 4, Gap: 20}}, []int64{15, 15, 5, 16})
			s.advance(100)
			s.expectNoState()
		}
	})
}

func TestRecordWithoutAValidWindowIsBad(t *testing.T) {
	w := window.By(func(r rec, at time.Time) (start, end time.Time) {
		if r.ID == 2 {
			return at.Add(-time.Second), at
		}
		return windowtest.PeriodOf(windowtest.GapOf)(r, at) // This panics without a gap.
	})
	const outside = "the window [1969-12-31T23:59:59.005Z, 1970-01-01T00:00:00.005Z) for the time 1970-01-01T00:00:00.005Z"
	failures := stream.NewTag[stream.Failure[rec]]("failures")
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, w)
		expectError(t, h.Try(func() { h.pushIn(10, 2, 5) }), "key k", outside)
		h = newRig(t, op, w)
		expectError(t, h.Try(func() { h.pushIn(0, 1, 5) }), "key k", "divide by zero")

		out, bad := collect.New[string](), collect.New[string]()
		jobtest.Run(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
			in := jobtest.Script(j, "in", itemIn(10, 0, 5), itemIn(10, 2, 5), itemIn(0, 4, 5), itemIn(10, 6, 5))
			results := op(in, "windows", w, stream.FailuresTo(failures))
			stream.To(results, "out", out)
			describe := func(f stream.Failure[rec]) string { return fmt.Sprint(f.Record.ID, ": ", f.Err) }
			stream.To(stream.Map(stream.SideOutput(results, failures), describe), "bad", bad)
		})
		if got := strings.Join(out.Values(), " "); got != "k[0,10)[0 6]" {
			t.Errorf("the results are %s", got)
		}
		got := bad.Values()
		if len(got) != 2 || !strings.Contains(got[0], outside) || !strings.HasPrefix(got[1], "4: panic") {
			t.Errorf("the failures are %q", got)
		}
	})
}

type (
	billed interface{ period() time.Duration }
	usage  rec
	credit struct{ Key string }
)

func (u usage) period() time.Duration { return windowtest.GapOf(rec(u)) }
func (credit) period() time.Duration  { return 10 * ms }

func TestCustomWindowsOfTwoTypes(t *testing.T) {
	op := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		uses := stream.Map(stream.Filter(in, func(r rec) bool { return r.Gap > 0 }), func(r rec) usage { return usage(r) })
		credits := stream.Map(stream.Filter(in, func(r rec) bool { return r.Gap == 0 }), func(r rec) credit { return credit{r.Key} })
		both := stream.Connect(stream.KeyBy(uses, func(u usage) string { return u.Key }), stream.KeyBy(credits, func(c credit) string { return c.Key }))
		return stream.CoGroup(both, id, w, func(_ string, w window.Span, a []usage, b []credit, emit func(string)) error {
			emit(fmt.Sprint(w.Start, "-", w.End, ": ", len(a), len(b)))
			return nil
		}, opts...)
	}
	h := newRig(t, op, window.By(windowtest.PeriodOf(billed.period)), stream.EmitEmptyWindows(ms))
	h.pushIn(10, 1, 11)
	h.pushIn(20, 2, 12)
	h.pushIn(0, 3, 13)
	h.Rescale(2)
	h.End()
	h.Expect("0-20: 1 0", "10-20: 1 1", "20-30: 0 0")
	onlyUsage := window.By(windowtest.PeriodOf(usage.period))
	expectError(t, buildError(op, onlyUsage), "takes a windows_test.usage, but the records have the type windows_test.credit")
}

func TestChangedFunctionKeepsOpenWindows(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, ownPeriods)
		h.pushIn(20, 1, 5)
		h.pushIn(10, 2, 5)
		h = h.successor(op, window.By(windowtest.PeriodOf(func(rec) time.Duration { return 10 * ms })))
		h.pushIn(20, 3, 6)
		h.End()
		h.Expect("k[0,10)[2 3]", "k[0,20)[1]")
	})
}

func TestCustomWindowThatADrainReopensIsReported(t *testing.T) {
	job := func(out *collect.Sink[string], source string, opts []stream.Option, items ...jobtest.Item[rec]) func(*stream.Job) {
		return func(j *stream.Job) {
			stream.To(windowtest.AggregateFixed(jobtest.Script(j, source, items...), "windows", ownPeriods, opts...), "out", out)
		}
	}
	gate := jobtest.NewGate()
	path := drainAtGate(t, gate, job(collect.New[string](), "old", nil, itemIn(10, 1, 5), jobtest.WM[rec](15), jobtest.Hold[rec](gate)))
	for _, c := range []struct {
		opts   []stream.Option
		want   string
		warned bool
	}{
		{nil, "k[0,10)[2] k[0,20)[3]", true},
		{[]stream.Option{stream.KeepWindowsClosed()}, "k[0,20)[3]", false},
	} {
		out, log := collect.New[string](), new(bytes.Buffer)
		o := local.Options{RestorePath: path, AllowNonRestoredState: true, Logger: slog.New(slog.NewTextHandler(log, nil))}
		jobtest.Run(t, o, job(out, "new", c.opts, itemIn(10, 2, 5), itemIn(20, 3, 5)))
		got, warned := strings.Join(out.Values(), " "), strings.Contains(log.String(), "opens them again")
		if got != c.want || warned != c.warned {
			t.Errorf("got %s, want %s; the log is:\n%s", got, c.want, log)
		}
	}
}

// The backfill lowers the watermark, and its record is in only one of the windows that have fired.
func TestANewSourceFiresOnlyItsCustomWindow(t *testing.T) {
	for _, op := range []operator{windowtest.AggregateFixed, windowtest.Apply} {
		out, gate := collect.New[string](), jobtest.NewGate()
		old := script{itemIn(10, 1, 5), itemIn(20, 2, 5), itemIn(50, 3, 5), jobtest.WM[rec](40), jobtest.Hold[rec](gate)}
		path := saveAtGate(t, gate, scriptedJob(op, ownPeriods, time.Second, collect.New[string](), "old", old...))
		jobtest.Run(t, local.Options{Parallelism: 1, RestorePath: path, AllowNonRestoredState: true},
			scriptedJob(op, ownPeriods, time.Second, out, "new", itemIn(10, 4, 6)))
		if got := strings.Join(out.Values(), " "); got != "k[0,10)[1 4] k[0,50)[3]" {
			t.Errorf("got %s", got)
		}
	}
}

// The records of one key exceed the memory of lsm, while its windows are purged and removed out of their order of arrival.
func TestRecordsOfCustomWindowsOnDisk(t *testing.T) {
	const records = 60_000
	var items script
	want := map[window.Span]int{}
	for id := range int64(records) {
		length, at := 1000*(4-id%4), id/10
		items = append(items, itemIn(length, id, at))
		want[window.Span{Start: at - at%length, End: at - at%length + length}]++
		if id%5000 == 0 {
			items = append(items, jobtest.WM[rec](at-1))
		}
	}
	for _, trigger := range []window.Trigger{window.EventTimeTrigger(), window.Purging(window.EarlyEventTime(1500 * ms))} {
		got := map[window.Span]int{}
		count := func(_ string, w window.Span, all []rec, _ func(string)) error {
			for _, r := range all {
				if r.Gap == w.End-w.Start && w.Contains(r.ID/10) {
					got[w]++
				}
			}
			return nil
		}
		jobtest.Run(t, local.Options{Parallelism: 1, StateBackend: local.LSM, LSMDir: t.TempDir(), LSMMemory: 1}, func(j *stream.Job) {
			in := stream.KeyBy(jobtest.Script(j, "in", items...), windowtest.KeyOf)
			stream.To(stream.Apply(in, "windows", ownPeriods, count, stream.Trigger(trigger)), "out", collect.New[string]())
		})
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s:\n got %v\nwant %v", trigger.Kind(), got, want)
		}
	}
}

func TestCustomWindowsInBatchMode(t *testing.T) {
	out := collect.New[string]()
	jobtest.Run(t, local.Options{RuntimeMode: stream.Batch}, func(j *stream.Job) {
		in := jobtest.Script(j, "in", itemIn(5, 2, 42), itemIn(10, 1, 5))
		stream.To(windowtest.Apply(in, "windows", ownPeriods, stream.EmitEmptyWindows(10*ms)), "out", out)
	})
	if got := strings.Join(out.Values(), " "); got != "k[0,10)[1] k[10,20)[] k[40,45)[2] k[45,50)[] k[50,55)[]" {
		t.Errorf("got %s", got)
	}
}

// At the gate, the key has nested windows with a common end, and all states that only custom windows have.
func TestGoldenCustomWindowsResume(t *testing.T) {
	goldenjob.Resume(t, "testdata/golden/custom1", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		in := jobtest.Script(j, "in", itemIn(10, 1, 5), itemIn(40, 2, 6), itemIn(20, 3, 25), itemIn(4, 4, 26),
			itemIn(10, 5, 35), itemIn(5, 6, 7), jobtest.WM[rec](12), jobtest.Hold[rec](gate),
			itemIn(10, 7, 8), itemIn(20, 8, 35), itemIn(8, 10, 25))
		late, empties := stream.AllowedLateness(8*ms), stream.EmitEmptyWindows(20*ms)
		add := func(op operator, id string, opts ...stream.Option) stream.Stream[string] {
			return stream.Map(op(in, id, ownPeriods, opts...), func(result string) string { return id + " " + result })
		}
		return stream.Union(
			add(windowtest.AggregateFixed, "fixed", late, empties),
			add(windowtest.AggregateFlat, "latest", late, latestByKey, minus),
			add(windowtest.Apply, "purging", late, stream.Trigger(window.Purging(window.EventTimeTrigger()))),
			add(windowtest.CoGroup, "co-group", empties))
	})
}

func TestAccumulatorsOfCustomWindowsMigrate(t *testing.T) {
	h := newRig(t, windowtest.AggregateFlat, ownPeriods)
	h.pushIn(20, 1, 15)
	h.pushIn(10, 2, 15)
	h.pushIn(4, 3, 15)
	h = h.successor(windowtest.AggregateFixed, ownPeriods, stream.MigrateAccumulator(bitsOfList))
	h.pushIn(10, 4, 15)
	h.End()
	h.Expect("k[12,16)[3]", "k[0,20)[1]", "k[10,20)[2 4]")
}

// A window that contains the time of a stored record can end at any time, so the note bounds the starts.
func TestRestoreNamesTheCompleteCustomWindows(t *testing.T) {
	top := func(n int) operator {
		return func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
			result := func(key string, w window.Span, top []rec) string {
				return windowtest.Result(key, w, windowtest.IDsOf(top))
			}
			return stream.Aggregate(stream.KeyBy(in, windowtest.KeyOf), id, w, agg.Top(n, func(r rec) int64 { return r.ID }), result, opts...)
		}
	}
	out, gate, log := collect.New[string](), jobtest.NewGate(), new(bytes.Buffer)
	path := saveAtGate(t, gate, scriptedJob(top(1), ownPeriods, 0, out, "old", itemIn(50, 1, 5), jobtest.Hold[rec](gate)))
	o := local.Options{RestorePath: path, AllowNonRestoredState: true, Logger: slog.New(slog.NewTextHandler(log, nil))}
	jobtest.Run(t, o, scriptedJob(top(2), ownPeriods, 0, out, "new"))
	if want := "complete for the windows that begin at or after the event time 1970-01-01T00:00:00.006Z"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, log)
	}
}
