//go:build long

package reports

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

var (
	minutes      = window.Tumbling(time.Minute)
	hours        = window.Tumbling(time.Hour)
	recent       = window.Sliding(5*time.Minute, time.Minute)
	sumOfAmounts = agg.Sum(amount)
	topFour      = agg.Top(4, amount)
)

// sums adds up the amounts of each key and window. At is the end of the window.
func sums(s events, id string, w window.Assigner, opts ...stream.Option) events {
	return stream.Aggregate(stream.KeyBy(s, keyOf), id, w, sumOfAmounts,
		func(key string, w window.Span, n int64) event { return event{key, n, w.End / 1000} }, opts...)
}

func totals(s events) events {
	return stream.RunningAggregate(stream.KeyBy(s, keyOf), "totals", sumOfAmounts,
		func(key string, n int64) event { return event{Key: key, N: n} })
}

// overAll returns an operator that aggregates all keys. The Key of a result is its text.
func overAll[Acc, Out any](w window.Assigner, a agg.Aggregator[event, Acc, Out], opts ...stream.Option) func(events) events {
	return func(s events) events {
		return stream.AggregateAll(s, "second", w, a,
			func(w window.Span, result Out) event { return event{Key: fmt.Sprint(result), At: w.End / 1000} }, opts...)
	}
}

// runningTop returns an operator that ranks the records of each key. The Key of a result is its text.
func runningTop[K comparable](n int, key func(event) K) func(events) events {
	return func(s events) events {
		return stream.RunningTop(stream.KeyBy(s, key), "second", n, amount,
			func(_ K, top []event) event { return event{Key: fmt.Sprint(top)} })
	}
}

func league(event) string { return "league" }

// confluentinc/kafka-tutorials#362: a user changes the one window of a ranking of counts to a sliding window.
func TestRankingOfSlidingCountsIsRefused(t *testing.T) {
	clicks := slices.Concat(eachSecond("old", 0, 50), eachSecond("home", 300, 330), eachSecond("cart", 330, 350))
	ranking := func(w window.Assigner) func(*stream.Job) events {
		return func(j *stream.Job) events {
			return overAll(w, topFour)(sums(readEvents(j, clicks...), "count", recent))
		}
	}
	wantRefusal(t, refusalOf(t, func(j *stream.Job) { discard(ranking(recent)(j), "out") }), "warnings_overlap_test.go:",
		`"second": it counts several results of each key of "count"`, "tumbling windows of 1m0s")

	got, warnings := runToEnd(t, ranking(minutes))
	wantWarning(t, warnings)
	if want := (event{Key: "[{home 30 360} {cart 20 360}]", At: 360}); !slices.Contains(got, want) {
		t.Errorf("the rankings %v lack %v", got, want)
	}
}

// confluentinc/ksql#403: a leaderboard ranks running totals. docs/jobs/testdata/rankings has the remedy.
func TestRankingOfRunningTotalsIsRefused(t *testing.T) {
	points := slices.Concat(eachSecond("ann", 0, 30), eachSecond("bob", 30, 50), eachSecond("cyd", 50, 60))
	build := func(j *stream.Job) events { return runningTop(3, league)(totals(readEvents(j, points...))) }
	wantRefusal(t, refusalOf(t, func(j *stream.Job) { discard(build(j), "out") }), "warnings_overlap_test.go:",
		`"second": it counts every result of "totals"`, "table.Latest")

	got, warnings := runToEnd(t, build, runner.WithOption("execution.runtime-mode", "BATCH"))
	wantWarning(t, warnings)
	if want := "[{ann 30 0} {bob 20 0} {cyd 10 0}]"; len(got) != 1 || got[0].Key != want {
		t.Errorf("batch mode gives %v, want %s", got, want)
	}
}

func TestOnlyAggregatesThatMiscountAreRefused(t *testing.T) {
	const overlap, replace = "whose windows overlap", "replaces the previous result"
	windowed := func(w window.Assigner) func(events) events {
		return func(s events) events { return sums(s, "first", w) }
	}
	sliding, weekly := windowed(recent), windowed(window.Sliding(7*24*time.Hour, 24*time.Hour))
	filtered := func(s events) events { return stream.Filter(sliding(s), func(e event) bool { return e.N > 9 }) }
	mapped := func(s events) events { return stream.Map(sliding(s), func(e event) event { return e }) }
	late := func(s events) events {
		tag := stream.NewTag[event]("late")
		return stream.SideOutput(sums(s, "first", recent, stream.LateTo(tag)), tag)
	}
	deduped := func(s events) events { return stream.Dedupe(stream.KeyBy(sliding(s), keyOf), "dedupe", time.Hour) }
	reduced := func(s events) events {
		return stream.Reduce(stream.KeyBy(s, keyOf), "first", func(_, b event) event { return b })
	}
	totalsByMinute := func(s events) events { return totals(sums(s, "first", minutes)) }
	averageByKey := func(s events) events {
		return stream.Aggregate(stream.KeyBy(s, keyOf), "second", recent, agg.Avg(amount),
			func(string, window.Span, float64) event { return event{} })
	}
	type stats struct{ Sum, Max int64 }
	maxField := agg.Into(func(s *stats) *int64 { return &s.Max }, agg.Max(amount))
	sumField := agg.Into(func(s *stats) *int64 { return &s.Sum }, sumOfAmounts)
	for name, c := range map[string]struct {
		first, second func(events) events
		want          string
	}{
		"sum":                     {sliding, overAll(hours, sumOfAmounts), overlap},
		"intended sum":            {sliding, overAll(hours, sumOfAmounts, stream.Intended()), ""},
		"intended sum of totals":  {totals, overAll(hours, sumOfAmounts, stream.Intended()), ""},
		"sum of totals":           {totals, overAll(hours, sumOfAmounts), replace},
		"sum after a filter":      {filtered, overAll(hours, sumOfAmounts), ""},
		"sum after a map":         {mapped, overAll(hours, sumOfAmounts), overlap},
		"sum after Reduce":        {reduced, overAll(hours, sumOfAmounts), ""},
		"sum of the same key":     {sliding, totals, overlap},
		"sum of one slide":        {sliding, overAll(minutes, sumOfAmounts), ""},
		"sum of a calendar day":   {weekly, overAll(window.Days(time.UTC), sumOfAmounts), ""},
		"sum of a calendar month": {weekly, overAll(window.Months(time.UTC), sumOfAmounts), overlap},
		"sum of tumbling windows": {windowed(minutes), overAll(hours, sumOfAmounts), ""},
		"sum of late records":     {late, overAll(hours, sumOfAmounts), ""},
		"sum after state":         {deduped, overAll(hours, sumOfAmounts), ""},
		"cumulative windows":      {windowed(window.Cumulative(time.Hour, time.Minute)), overAll(hours, sumOfAmounts), "of 1m0s"},
		"sliding count windows":   {windowed(window.SlidingCount(5, 1)), overAll(hours, topFour), "table.Latest"},
		"count windows":           {windowed(window.Count(5)), overAll(hours, topFour), ""},
		"fields with a sum":       {sliding, overAll(hours, agg.Fields(maxField, sumField)), overlap},
		"fields with a maximum":   {sliding, overAll(hours, agg.Fields(maxField)), ""},
		"pair with a ranking":     {sliding, overAll(hours, agg.Pair(agg.Last(timeOf), topFour)), overlap},
		"maximum":                 {sliding, overAll(hours, agg.Max(amount)), ""},
		"last":                    {totals, overAll(hours, agg.Last(timeOf)), ""},
		"distinct":                {sliding, overAll(recent, agg.Distinct(keyOf)), ""},
		"ranking of one":          {totals, runningTop(1, league), ""},
		"ranking of ten":          {reduced, runningTop(10, league), replace},
		"peaks of the same key":   {sliding, runningTop(3, keyOf), ""},
		"ranking by another key":  {sliding, runningTop(3, league), overlap},
		"ranking by window":       {sliding, runningTop(3, func(e event) int64 { return e.At }), ""},
		"alerts of an hour":       {filtered, overAll(hours, agg.Count[event]()), ""},
		"active keys":             {sliding, overAll(recent, agg.Count[event]()), ""},
		"average of the same key": {sliding, averageByKey, ""},
		"average of totals":       {totals, overAll(hours, agg.Avg(amount)), ""},
		"variance of totals":      {totals, overAll(hours, agg.StdDev(amount)), ""},
		"totals of each minute":   {totalsByMinute, overAll(minutes, topFour), ""},
		"totals of an hour":       {totalsByMinute, overAll(hours, topFour), replace},
		"function of the user":    {totals, reduced, ""},
	} {
		t.Run(name, func(t *testing.T) {
			wantRefusal(t, refusalOf(t, func(j *stream.Job) { discard(c.second(c.first(readEvents(j))), "out") }), c.want)
		})
	}
}
