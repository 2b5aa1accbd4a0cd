//go:build long

package reports

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// inputSize is the number of records of an input that ends.
const inputSize = 20

// reasonEvent is the input of all cases: one key, a second between records, and every fifth record back at the start.
func reasonEvent(i int64) event {
	if i%5 == 4 {
		return event{Key: "a", At: 0}
	}
	return event{Key: "a", At: i}
}

// reasonCase makes records of one reason.
type reasonCase struct {
	// add adds an operator with the id.
	add func(in events, id string)
	// want is the number of records in a harness that has got inputSize records, each followed by its watermark.
	want int64
	// needsEnd is true if the reason occurs at the end of the input.
	needsEnd bool
	// inHarness replaces add in the harness, unless it is nil.
	inHarness func(in events, id string)
}

var (
	sideTag     = stream.NewTag[event]("side")
	failuresTag = stream.NewTag[stream.AsyncFailure[event]]("failures")
	shedTag     = stream.NewTag[pattern.Match[event]]("shed")
)

var reasonCases = map[health.Reason]reasonCase{
	health.Late: {want: 4, add: func(in events, id string) { sumInWindows(in, id, window.Tumbling(time.Second), 1) }},
	health.LateToSideOutput: {want: 4, add: func(in events, id string) {
		out := sumInWindows(in, id, window.Tumbling(time.Second), 1, stream.LateTo(sideTag))
		toReportingSink(stream.SideOutput(out, sideTag), id+"-side")
	}},
	health.InNoWindow: {want: 8, add: func(in events, id string) {
		sumInWindows(in, id, window.Sliding(time.Second, 2*time.Second), 1)
	}},
	health.NeverFired: {want: 20, needsEnd: true, add: func(in events, id string) { sumInWindows(in, id, window.Count(100), 1) }},
	health.NotANumber: {want: 20, add: func(in events, id string) { sumInWindows(in, id, window.Count(1), math.NaN()) }},
	health.NoVersion: {want: 16, add: func(in events, id string) {
		toReportingSink(stream.TemporalJoin(bothByKey(in, stream.Filter(in, never)), id, time.Hour, firstOf), id+"-out")
	}},
	health.LateVersion: {want: 4, add: func(in events, id string) {
		toReportingSink(stream.TemporalJoin(bothByKey(stream.Filter(in, never), in), id, time.Hour, firstOf), id+"-out")
	}},
	health.NoValue: {want: 20, add: func(in events, id string) {
		inputs := bothByKey(in, stream.Filter(in, never))
		toReportingSink(stream.LatestJoin(inputs, id, time.Hour, firstOf, stream.WaitForValue(0)), id+"-out")
	}},
	health.WithoutPartner: {want: 16, add: func(in events, id string) {
		toReportingSink(stream.LeftIntervalJoin(bothByKey(in, stream.Filter(in, never)), id, 0, time.Second, firstOfOuter), id+"-out")
	}},
	health.Duplicate: {want: 19, add: func(in events, id string) {
		toReportingSink(stream.Dedupe(byKey(in), id, time.Hour), id+"-out")
	}},
	health.ForgetRequest: {want: 20, add: func(in events, id string) {
		sumInWindows(in, id, window.Tumbling(time.Second), 1, stream.ForgetWhen(func(event) bool { return true }))
	}},
	health.Filtered: {want: 4, add: func(in events, id string) {
		toReportingSink(stream.Filter(in, func(e event) bool { return e.At != 1 && (e.At < 15 || e.At == 18) }, stream.ID(id)), id+"-out")
	}},
	health.TimedOut: {want: 16, add: func(in events, id string) { matchWithin(in, id, time.Second) }},
	health.Shed: {want: 16, add: func(in events, id string) {
		matchWithin(in, id, time.Hour, stream.MaxPartialMatches(1), stream.ShedTo(shedTag))
	}},
	health.NoConsumer:   {want: 20, add: processCarelessly},
	health.TimerDropped: {want: 1, needsEnd: true, add: processCarelessly},
	health.FailedToSideOutput: {want: 20, add: func(in events, id string) {
		fail := func(_ context.Context, e event) (event, error) { return e, errBad }
		out := stream.AsyncMap(in, id, fail, stream.AsyncFailuresTo(failuresTag))
		failures := stream.SideOutput(out, failuresTag)
		toReportingSink(stream.Map(failures, func(stream.AsyncFailure[event]) event { return event{} }), id+"-side")
	}},
	health.Ahead: {want: 20, add: func(in events, id string) {
		assignTimes(in, id, func(event) time.Time { return time.Now().Add(8 * time.Hour) })
	}},
	health.WrongTimeUnit: {want: 20, add: func(in events, id string) {
		assignTimes(in, id, func(event) time.Time { return time.UnixMilli(time.Now().UnixMicro()) })
	}},
	health.Skipped:  inSink(func(c connector.SinkContext) { connector.ReportSkipped(c, 1, "a record", errBad) }),
	health.Conflict: inSink(func(c connector.SinkContext) { c.Count(health.ConflictsCounter, 1) }),
	health.UnknownType: inSink(func(c connector.SinkContext) {
		health.DropsOf(c.Context(), health.Skipped).ExpectUnknownType()
		c.Count(connector.SkippedCounter, 1)
	}),
	// A harness has no --publish-from.
	health.HeldBack:            {want: 20, add: toReportingSink, inHarness: imitated(health.HeldBack).add},
	health.HeldBackAfterWarmUp: {want: 20, add: toReportingSink, inHarness: imitated(health.HeldBackAfterWarmUp).add},
	// These need a configured directory, a restore after a drain, a committer, and a database. The tests of those
	// features cause them.
	health.SetAside:    imitated(health.SetAside),
	health.Reopening:   imitated(health.Reopening),
	health.AfterMarker: imitated(health.AfterMarker),
	health.OtherTable:  imitated(health.OtherTable),
}

func inSink(report func(connector.SinkContext)) reasonCase {
	return reasonCase{want: inputSize, add: func(in events, id string) { stream.To(in, id, reportingSink{report: report}) }}
}

// imitated reports a reason directly, and so tests only its way to the status.
func imitated(reason health.Reason) reasonCase {
	return inSink(func(c connector.SinkContext) { health.DropsOf(c.Context(), reason).Add(1) })
}

func sumInWindows(in events, id string, w window.Assigner, value float64, opts ...stream.Option) events {
	emit := func(key string, _ window.Span, _ float64) event { return event{Key: key} }
	out := stream.Aggregate(byKey(in), id, w, agg.SumFloat(func(event) float64 { return value }), emit, opts...)
	toReportingSink(out, id+"-out")
	return out
}

func matchWithin(in events, id string, within time.Duration, opts ...stream.Option) {
	p := pattern.Begin("a", pattern.Any[event]).FollowedBy("b", never).Within(within)
	toReportingSink(stream.Match(byKey(in), id, p, func(string, pattern.Match[event]) event { return event{} }, opts...), id+"-out")
}

func assignTimes(in events, id string, at func(event) time.Time) {
	toReportingSink(stream.AssignEventTime(in, id, watermark.Monotonous(at)), id+"-out")
}

// careless emits to a side output that nothing reads, and sets a timer that never fires.
type careless struct{ timers state.Timers }

func (f *careless) Process(c *stream.Ctx[string, event], e event) error {
	stream.EmitTo(c, sideTag, e)
	return f.timers.Set(time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC))
}

func (*careless) OnTimer(*stream.Ctx[string, event], time.Time) error { return nil }

func processCarelessly(in events, id string) {
	newCareless := func(r *state.Registry) *careless { return &careless{state.ProcessingTimers(r)} }
	toReportingSink(stream.Process(byKey(in), id, newCareless), id+"-out")
}

func TestEachReasonHasACaseAndIsDocumented(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/metrics.md")
	expect.NoError(t, err)
	for reason := range health.Reasons {
		d := reason.Describe()
		if reasonCases[reason].add == nil {
			t.Errorf("the reason %s has no case", d.Name)
		}
		if row := fmt.Sprintf("| `%s` | %s | %s |", d.Name, d.Class, d.Text); !strings.Contains(string(manual), row) {
			t.Errorf("the reference lacks the row %q", row)
		}
	}
}

// failingTest keeps the message of a failure.
type failingTest struct {
	testing.TB
	message string
}

func (f *failingTest) Errorf(format string, args ...any) { f.message += fmt.Sprintf(format, args...) }

func TestFailedExpectNamesEachReason(t *testing.T) {
	for reason, c := range reasonCases {
		d := reason.Describe()
		t.Run(d.Name, func(t *testing.T) {
			failing := &failingTest{TB: t}
			h := streamtest.New(failing, func(in events) events {
				if c.inHarness != nil {
					c.add = c.inHarness
				}
				c.add(in, "op")
				return stream.Filter(in, never)
			}, streamtest.Timestamps(timeOf), streamtest.StartAt(time.Now()))
			for i := range int64(inputSize) {
				h.Push(reasonEvent(i))
				h.Watermark(time.Unix(i, 0))
			}
			h.End()
			h.Expect(event{})
			line := fmt.Sprintf(`(?m)^  op .* out.*, %d %s(,|$)`, c.want, d.Text)
			if !regexp.MustCompile(line).MatchString(failing.message) {
				t.Errorf("no line matches %q:\n%s", line, failing.message)
			}
		})
	}
}

// allCases returns a job that has an operator for each case, with the name of its reason.
func allCases(t *testing.T) *graph.Graph {
	g := buildGraph(t, func(j *stream.Job) {
		endless, bounded := generatedEvents(j, "endless", -1, reasonEvent), generatedEvents(j, "bounded", inputSize, reasonEvent)
		for reason := range health.Reasons {
			in := endless
			if reasonCases[reason].needsEnd {
				in = bounded
			}
			reasonCases[reason].add(in, reason.Describe().Name)
		}
	})
	g.Reprocess.PublishFrom = new(time.Unix(2, 0).UnixMilli())
	return g
}

// hasAllReasons also requires a warning for each reason that has a message.
func (j *watchedJob) hasAllReasons(r rest.Report) (err error) {
	for reason := range health.Reasons {
		d := reason.Describe()
		if recordsOf(r, d.Name, d.Name) == 0 {
			err = errors.Join(err, fmt.Errorf("the status lacks the reason %s", d.Name))
		}
		if d.Message != "" && len(j.warnings(d.Message, "operator="+d.Name+" ")) == 0 {
			err = errors.Join(err, fmt.Errorf("the log lacks the reason %s", d.Name))
		}
	}
	return err
}

// checkTotals compares the totals of a job with the sums of its balances.
func checkTotals(t *testing.T, r rest.Report) {
	t.Helper()
	var got [4]int64
	var skippedColumn int64
	for _, o := range r.Operators {
		skippedColumn += o.RecordsSkipped
		switch graph.Role(o.Role) {
		case graph.Source:
			got[0] += o.Outcomes.RecordsOut
		case graph.Sink:
			got[1] += o.Outcomes.RecordsOut
		}
		var counts health.Counts
		for reason := range health.Reasons {
			counts[reason] = recordsOf(r, o.ID, reason.Describe().Name)
		}
		got[2] += counts.Sum(health.LateTotal)
		got[3] += counts.Sum(health.SkippedTotal)
	}
	want := [4]int64{r.Totals.RecordsIn, r.Totals.RecordsOut, r.Totals.RecordsLate, r.Totals.RecordsSkipped}
	if got != want || skippedColumn != r.Totals.RecordsSkipped {
		t.Errorf("in, out, late and skipped add up to %v and records-skipped to %d, but the totals are %v",
			got, skippedColumn, want)
	}
}

func TestStatusNamesEachReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := startEmbedded(t, allCases(t))
		j.await(j.hasAllReasons)
		synctest.Wait()
		checkTotals(t, j.report())
	})
}

func TestClusterNamesEachReason(t *testing.T) {
	t.Parallel()
	j := startOnCluster(t, allCases(t))
	checkTotals(t, j.await(j.hasAllReasons))
}

func TestBalancesAddUpToTheTotalsAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		failOnce := func(e event) (event, error) {
			if calls.Add(1) == inputSize {
				return e, errBad
			}
			return e, nil
		}
		j := startEmbedded(t, buildGraph(t, func(j *stream.Job) {
			reasonCases[health.NoValue].add(stream.TryMap(generatedEvents(j, "in", inputSize, reasonEvent), failOnce), "op")
		}))
		j.finish()
		r := j.report()
		if r.Restarts != 1 || r.Totals.RecordsSkipped <= inputSize {
			t.Errorf("%d restarts, and the totals %+v", r.Restarts, r.Totals)
		}
		checkTotals(t, r)
	})
}
