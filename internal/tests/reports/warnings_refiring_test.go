//go:build long

package reports

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var (
	visits     = window.Session(30 * time.Second)
	allowLate  = stream.AllowedLateness(5 * time.Minute)
	negate     = stream.Retract(func(e event) event { return event{e.Key, -e.N, e.At} })
	latest     = stream.LatestBy(keyOf)
	deleteWhen = stream.DeleteWhen(func(e event) bool { return e.N < 0 })
)

// refusalOf returns the mistakes of a job in streaming mode. A job without any must have no warning.
func refusalOf(t *testing.T, build func(*stream.Job)) error {
	t.Helper()
	j := stream.NewJob("test")
	build(j)
	g, err := j.Build()
	if err != nil {
		return err
	}
	wantWarning(t, strings.Join(g.Warnings(), "\n"))
	return g.ValidateStreaming()
}

// wantRefusal expects an error with all the parts, or none if all parts are empty.
func wantRefusal(t *testing.T, err error, parts ...string) {
	t.Helper()
	if strings.Join(parts, "") == "" {
		expect.NoError(t, err)
		return
	}
	for _, part := range append(parts, "stream.Intended()") {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got the error %v, want one with %q", err, part)
		}
	}
}

// finalOnly emits the results of windows that are on time.
type finalOnly struct{}

func (finalOnly) ProcessWindow(ctx *stream.Ctx[string, event], f window.Firing, n int64) error {
	if f.Timing == window.OnTime {
		ctx.Emit(event{Key: ctx.Key(), N: n})
	}
	return nil
}

func finalSums(s events) events {
	return stream.ProcessWindow(stream.KeyBy(s, keyOf), "first", minutes, sumOfAmounts, func(*state.Registry) finalOnly { return finalOnly{} }, allowLate)
}

func firstSums(w window.Assigner, opts ...stream.Option) func(events) events {
	return func(s events) events { return sums(s, "first", w, opts...) }
}

func TestOnlyAggregatesThatMiscountResultsThatFireAgainAreRefused(t *testing.T) {
	const again = "can fire more than once"
	revised := firstSums(minutes, allowLate)
	filtered := func(s events) events { return stream.Filter(revised(s), func(e event) bool { return e.N == 9 }) }
	late := func(s events) events {
		tag := stream.NewTag[event]("late")
		return stream.SideOutput(sums(s, "first", minutes, allowLate, stream.LateTo(tag)), tag)
	}
	peaks := func(opts ...stream.Option) func(events) events {
		return func(s events) events {
			return stream.Aggregate(stream.KeyBy(s, keyOf), "first", minutes, agg.Max(amount),
				func(key string, _ window.Span, n int64) event { return event{Key: key, N: n} },
				append(opts, allowLate, latest, deleteWhen)...)
		}
	}
	for name, c := range map[string]struct {
		first, second func(events) events
		want          string
	}{
		"sum":                    {revised, overAll(hours, sumOfAmounts), again},
		"count":                  {revised, overAll(hours, agg.Count[event]()), again},
		"average":                {revised, overAll(hours, agg.Avg(amount)), again},
		"ranking":                {revised, overAll(minutes, topFour), again},
		"running sum":            {revised, totals, "subtract the retracted results"},
		"maximum":                {revised, overAll(hours, agg.Max(amount)), ""},
		"distinct keys":          {revised, overAll(hours, agg.Distinct(keyOf)), ""},
		"intended count":         {revised, overAll(hours, agg.Count[event](), stream.Intended()), ""},
		"after a filter":         {filtered, overAll(hours, sumOfAmounts), ""},
		"after ProcessWindow":    {finalSums, overAll(hours, sumOfAmounts), ""},
		"late records":           {late, overAll(hours, sumOfAmounts), ""},
		"running sum, retracted": {firstSums(visits, allowLate, negate), totals, ""},
		"ranking of retractions": {firstSums(minutes, allowLate, negate), overAll(hours, topFour), "ranks the retractions"},
		"ranking with deletions": {firstSums(visits, allowLate, negate), overAll(hours, topFour, latest, deleteWhen), ""},
		"emptied sum":            {firstSums(minutes, allowLate, latest, deleteWhen), overAll(hours, sumOfAmounts, latest), ""},
		"emptied maximum":        {peaks(), overAll(hours, sumOfAmounts, latest), "all deleted"},
		"emptied, retracted":     {peaks(negate), overAll(hours, sumOfAmounts, latest, deleteWhen), ""},
	} {
		t.Run(name, func(t *testing.T) {
			wantRefusal(t, refusalOf(t, func(j *stream.Job) { discard(c.second(c.first(readEvents(j))), "out") }), c.want)
		})
	}
}

// The first minute has 6 records and a late one, and the second has 6. The job changes while its hour is open.
func TestRemediesForResultsThatFireAgain(t *testing.T) {
	for name, c := range map[string]struct {
		before, after func(events) events
		want          string
	}{
		"maximum":  {overAll(hours, agg.Max(amount)), overAll(hours, agg.Max(amount)), "7"},
		"LatestBy": {overAll(hours, sumOfAmounts, stream.Intended()), overAll(hours, sumOfAmounts, latest, allowLate), "13"},
		"Intended": {overAll(hours, sumOfAmounts, latest), overAll(hours, sumOfAmounts, latest, stream.Intended()), "13"},
	} {
		t.Run(name, func(t *testing.T) {
			start := func(second func(events) events) *streamtest.Harness[event, event] {
				return streamtest.New(t, func(in events) events { return second(sums(in, "first", minutes, allowLate)) })
			}
			h := start(c.before)
			for _, e := range eachSecond("home", 54, 66) {
				h.PushAt(timeOf(e), e)
			}
			stored := h.Snapshot()
			h = start(c.after)
			h.Restore(stored)
			h.Watermark(time.Unix(120, 0))
			h.PushAt(time.Unix(30, 0), event{"home", 1, 30})
			h.End()
			h.Expect(event{Key: c.want, At: 3600})
		})
	}
}

// The sinks are only created, and connect to nothing.
func TestSinksThatKeepReplacedRowsAreRefused(t *testing.T) {
	const inserts, merges = `it inserts a row for every result of "first"`, `it keeps the rows of the sessions of "first"`
	type writer = func(events, ...stream.Option)
	row := func(e event, emit func(event)) { emit(e) }
	insertInto, upsertInto := postgres.InsertInto("log", row), postgres.UpsertInto("out", row)
	multi := func(targets ...postgres.Target[event]) writer { return toSink(postgres.MultiSink(targets)) }
	insert, upsert := toSink(postgres.Sink[event]("out")), toSink(postgres.UpsertSink[event]("out"))
	topic := toSink(kafka.KeyedSink("out", func(e event) []byte { return []byte(e.Key) }, codec.JSON[event]()))
	compacted := func(s events, opts ...stream.Option) {
		rows := stream.Map(s, func(e event) connector.Upsert[int64, event] {
			return connector.Upsert[int64, event]{Key: e.At, Value: &e}
		})
		stream.To(rows, "out", kafka.TableSink("out", codec.JSON[int64](), codec.JSON[event]()).WriteAhead("out"), opts...)
	}
	early := stream.Trigger(window.EarlyProcessingTime(time.Second))
	revised, merged := firstSums(hours, allowLate), firstSums(visits, allowLate)
	for name, c := range map[string]struct {
		windows func(events) events
		sink    writer
		want    string
	}{
		"Sink":                      {revised, insert, inserts},
		"Sink, early results":       {firstSums(hours, early), insert, inserts},
		"Sink, sessions":            {merged, insert, "stream.Retract"},
		"TwoPhaseSink":              {revised, toSink(postgres.TwoPhaseSink[event]("out")), inserts},
		"InsertInto":                {revised, multi(insertInto), inserts},
		"InsertInto and UpsertInto": {revised, multi(insertInto, upsertInto), ""},
		"UpsertSink":                {revised, upsert, ""},
		"one result":                {firstSums(hours), insert, ""},
		"sliding windows":           {firstSums(recent), insert, ""},
		"running totals":            {totals, insert, ""},
		"final results":             {finalSums, insert, ""},
		"ledger":                    {firstSums(hours, allowLate, negate), insert, ""},
		"sessions":                  {merged, upsert, merges},
		"early sessions":            {firstSums(visits, early), multi(upsertInto), merges},
		"sessions in a table topic": {merged, compacted, merges},
		"sessions in a keyed topic": {merged, topic, ""},
		"sessions that fire once":   {firstSums(visits), upsert, ""},
		"retracted sessions":        {firstSums(visits, allowLate, negate), upsert, ""},
		"sessions that only grow":   {firstSums(window.Session(time.Minute, window.ProcessingTime()), early), upsert, ""},
	} {
		t.Run(name, func(t *testing.T) {
			wantRefusal(t, refusalOf(t, func(j *stream.Job) { c.sink(c.windows(readEvents(j))) }), c.want)
			wantRefusal(t, refusalOf(t, func(j *stream.Job) { c.sink(c.windows(readEvents(j)), stream.Intended()) }))
		})
	}
}

func toSink[C any](sink connector.Sink[event, C]) func(events, ...stream.Option) {
	return func(s events, opts ...stream.Option) { stream.To(s, "out", sink, opts...) }
}

func TestRunnerRefusesASumOfRunningTotals(t *testing.T) {
	_, err := runner.Start(t.Context(), "test", func(j *stream.Job) { discard(overAll(hours, sumOfAmounts)(totals(readEvents(j))), "out") })
	wantRefusal(t, err, "replaces the previous result")
}

func TestWindowsWithoutWatermarksNeedToBeIntended(t *testing.T) {
	endless := datagen.Source(-1, func(i int64) event { return event{At: i} }, datagen.Timestamps(func(i int64) time.Time { return time.Unix(i, 0) }))
	refusal := func(strategy []watermark.Strategy[event], opts ...stream.Option) error {
		return refusalOf(t, func(j *stream.Job) {
			discard(sums(stream.From(j, "in", endless, strategy...), "first", minutes, opts...), "out")
		})
	}
	wantRefusal(t, refusal(nil), "never fire", "add watermark.Bounded(")
	wantRefusal(t, refusal(nil, stream.Trigger(window.EarlyEventTime(time.Second))), "never fire")
	wantRefusal(t, refusal(nil, stream.Trigger(window.EarlyProcessingTime(time.Second))))
	wantRefusal(t, refusal(nil, stream.Trigger(window.CountTrigger(10))))
	wantRefusal(t, refusal(nil, stream.Intended()))
	wantRefusal(t, refusal([]watermark.Strategy[event]{watermark.Bounded(time.Second, timeOf)}))
}

func TestIntendedIsRefusedWhereItCannotApply(t *testing.T) {
	err := refusalOf(t, func(j *stream.Job) {
		discard(stream.Map(readEvents(j), func(e event) event { return e }, stream.Intended()), "out")
	})
	if err == nil || !strings.Contains(err.Error(), "stream.Intended is an option of aggregates") {
		t.Errorf("got the error %v", err)
	}
}
