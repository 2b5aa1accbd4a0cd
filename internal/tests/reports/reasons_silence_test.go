//go:build long

package reports

import (
	"errors"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const noPartnerWarning = "a join has found no partner"

var printedNumber = regexp.MustCompile(` [0-9,]+ `)

type joinFunc func(in stream.Connected[keyedEvents, keyedEvents], first, second events) events

var joins = map[string]joinFunc{
	"interval": func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
		return stream.IntervalJoin(in, "paid", 0, time.Minute, firstOf)
	},
	"left interval": func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
		return stream.LeftIntervalJoin(in, "paid", 0, time.Minute, firstOfOuter)
	},
	"left temporal": func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
		return stream.LeftTemporalJoin(in, "paid", time.Hour, firstOfOuter)
	},
	"latest": func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
		return stream.LatestJoin(in, "paid", stream.KeepForever, firstOf)
	},
	"window": func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
		return stream.WindowJoin(in, "paid", window.Tumbling(time.Minute), firstOf)
	},
	"window in processing time": func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
		return stream.WindowJoin(in, "paid", window.Tumbling(time.Second, window.ProcessingTime()), firstOf)
	},
	"enrich": func(_ stream.Connected[keyedEvents, keyedEvents], first, second events) events {
		return table.Enrich(byKey(first), table.Latest(byKey(second), "rows"), "paid", firstOfOuter)
	},
	"tables": func(_ stream.Connected[keyedEvents, keyedEvents], first, second events) events {
		orders, payments := table.Latest(byKey(first), "order-rows"), table.Latest(byKey(second), "payment-rows")
		table.To(table.Join(orders, payments, "paid", firstOf), "rows", collect.New[table.Upsert[string, event]]())
		return first
	},
	"tables by a foreign key": func(_ stream.Connected[keyedEvents, keyedEvents], first, second events) events {
		orders, payments := table.Latest(byKey(first), "order-rows"), table.Latest(byKey(second), "payment-rows")
		own := func(e event) (string, bool) { return e.Key, true }
		paid := table.LeftJoinOn(orders, payments, "paid", own, firstOfOuter)
		table.To(paid, "rows", collect.New[table.Upsert[string, event]]())
		return first
	},
}

// joinOf joins n orders, whose keys begin with "A-", with 50 payments. Only one payment can have such a key.
func joinOf(t *testing.T, join joinFunc, n int64, onePair bool) *graph.Graph {
	return buildGraph(t, func(j *stream.Job) {
		orders := generatedEvents(j, "orders", n, numbered("A-"))
		payments := generatedEvents(j, "payments", 50, func(i int64) event {
			if onePair && i == 7 {
				return numbered("A-")(i)
			}
			return numbered("a-")(i)
		})
		toReportingSink(join(bothByKey(orders, payments), orders, payments), "out")
	})
}

func TestJoinThatFindsNoPartnerIsReported(t *testing.T) {
	for name, join := range joins {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := startEmbedded(t, joinOf(t, join, -1, false))
				r, finding := j.awaitFinding("no-partner")
				if r.Health.Rule != "healthy" || finding.Level != rest.LevelInfo || finding.Operator != "paid" {
					t.Errorf("the health is %+v, and the finding %+v", r.Health, finding)
				}
				<-time.After(10 * time.Second)
				j.wantWarnings(1, noPartnerWarning, "operator=paid", "first_key=A-", "second_key=a-")
			})
		})
	}
}

// Only one subtask has the pair, so the others must not judge alone.
func TestJoinWithOnePairIsNotReported(t *testing.T) {
	for name, join := range joins {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := startEmbedded(t, joinOf(t, join, 1000, true))
				j.finish()
				j.wantWarnings(0, noPartnerWarning)
			})
		})
	}
}

func TestJoinIsNotReportedBeforeItHasHadTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := startEmbedded(t, joinOf(t, func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
			return stream.IntervalJoin(in, "paid", 0, time.Hour, firstOf)
		}, -1, false))
		<-time.After(30 * time.Second) // An hour of event time takes 36 s.
		j.wantWarnings(0, noPartnerWarning)
		j.awaitFinding("no-partner")
	})
}

func TestWarningsHideKeysOnBothHosts(t *testing.T) {
	t.Parallel()
	for _, start := range []func(*testing.T, *graph.Graph) *watchedJob{startEmbedded, startOnCluster} {
		g := joinOf(t, func(in stream.Connected[keyedEvents, keyedEvents], _, _ events) events {
			return stream.TemporalJoin(in, "paid", stream.KeepForever, firstOf)
		}, 10, false)
		logContent(g, false)
		j := start(t, g)
		j.finish()
		j.wantWarnings(1, noPartnerWarning, "first_key=[hidden]", "second_key=[hidden]")
		if len(j.warnings("had no version", "key [hidden]")) == 0 || len(j.warnings("had no version", "key A-")) > 0 {
			t.Errorf("the warnings do not hide the key: %q", j.warnings("had no version"))
		}
	}
}

func TestShortJobReportsAJoinWithoutPairsOnBothHosts(t *testing.T) {
	t.Parallel()
	for _, start := range []func(*testing.T, *graph.Graph) *watchedJob{startEmbedded, startOnCluster} {
		for onePair, want := range map[bool]int{false: 1, true: 0} {
			j := start(t, joinOf(t, joins["interval"], 10, onePair))
			j.finish()
			j.wantWarnings(want, noPartnerWarning, "first_key=A-", "second_key=a-")
		}
	}
}

func TestFindingNamesTheOperatorAtWhichTheStreamEnds(t *testing.T) {
	for want, add := range map[string]func(in events) events{
		"`op`, which has received N records and has emitted none": func(in events) events {
			return stream.FlatMap(in, func(event, func(event)) {}, stream.ID("op"))
		},
		"`op`, which has received N records, with N filtered out": func(in events) events {
			return stream.Filter(in, never, stream.ID("op"))
		},
		"`op`, which has received N records and is at the watermark": func(in events) events {
			return stream.WindowJoin(bothByKey(in, in), "op", window.Tumbling(24*time.Hour), firstOf)
		},
		"`op`, which has received N records, but none on its second input": func(in events) events {
			return stream.IntervalJoin(bothByKey(in, stream.Filter(in, never)), "op", 0, time.Second, firstOf)
		},
		"`op`, which has received N records, with N dropped without a valid version": func(in events) events {

			byOwnKey := stream.KeyBy(in, func(event) string { return "other" })
			return stream.TemporalJoin(stream.Connect(byKey(in), byOwnKey), "op", time.Hour, firstOf)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := startEmbedded(t, buildGraph(t, func(j *stream.Job) {
				toReportingSink(stream.Map(add(generatedEvents(j, "in", -1, numbered("a-"))), func(e event) event { return e }), "out")
			}))
			r, finding := j.awaitFinding("no-results")
			want = "No results: `out` has received nothing, and the stream ends at " + want
			summary := printedNumber.ReplaceAllString(finding.Summary, " N ")
			if !strings.HasPrefix(summary, want) || finding.Level != rest.LevelInfo {
				t.Errorf("got %+v, want %q", finding, want)
			}
			if r.Health.Rule != "healthy" && r.Health.Rule != "unmatched-records" {
				t.Errorf("the health is %+v", r.Health)
			}
		})
	}
}

// One of four currencies gets a rate once a week, and the retention is a day.
func TestRecordsThatATemporalJoinDropsAreReported(t *testing.T) {
	var orders, rates []event
	for hour := range int64(7 * 24) {
		for _, currency := range []string{"USD", "GBP", "CHF", "ISK"} {
			orders = append(orders, event{Key: currency, At: hour * 3600})
			if hour == 0 || currency != "ISK" {
				rates = append(rates, event{Key: currency, At: hour * 3600})
			}
		}
	}
	j := startEmbedded(t, buildGraph(t, func(j *stream.Job) {
		in := bothByKey(stream.FromSlice(j, "orders", orders, inOrder()), stream.FromSlice(j, "rates", rates, inOrder()))
		toReportingSink(stream.TemporalJoin(in, "convert", 24*time.Hour, firstOf), "out")
	}))
	j.finish()
	if len(j.warnings("had no version", "operator=convert", "key ISK", "retention: 24h")) == 0 {
		t.Errorf("the warnings are %s", j.warnings())
	}
	r := j.report()
	n := recordsOf(r, "convert", "no-version")
	if n != 6*24 || r.Totals.RecordsOut+n != int64(len(orders)) || r.Totals.RecordsSkipped != 0 {
		t.Errorf("%d orders have no version, and the totals are %+v", n, r.Totals)
	}
	checkTotals(t, r)
}

// The source of prices is idle while the orders move on, so its second price is late.
func TestLateVersionOfATemporalJoinIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := startEmbedded(t, buildGraph(t, func(j *stream.Job) {
			orders := generatedEvents(j, "orders", -1, func(i int64) event { return event{Key: "tea", At: i} })
			slow := datagen.Source(-1, func(i int64) event { return event{Key: "tea", At: 50 * i} }, datagen.Rate(0.1))
			prices := stream.From(j, "prices", slow, inOrder().Idle(time.Second))
			toReportingSink(stream.TemporalJoin(bothByKey(orders, prices), "price", stream.KeepForever, firstOf), "out")
		}))
		r := j.awaitWarning("versions of a temporal join arrived late", "operator=price", "key tea", "Idle")
		if r.Totals.RecordsLate != 0 || r.Totals.RecordsSkipped != 0 {
			t.Errorf("a version that is applied counts as dropped: %+v", r.Totals)
		}
	})
}

// A producer writes local times without a zone.
func TestEventTimeThatIsHoursAheadIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := startEmbedded(t, buildGraph(t, func(j *stream.Job) {
			local := func(int64) event { return event{Key: "shop", At: time.Now().Add(8*time.Hour + time.Second).Unix()} }
			strategy := watermark.Bounded(time.Second, timeOf)
			toReportingSink(stream.From(j, "sales", datagen.Source(-1, local, datagen.Rate(50)), strategy), "out")
		}))
		j.awaitFinding("time-ahead")
		<-time.After(10 * time.Second)
		if r := j.report(); r.Health.Rule != "healthy" || r.Totals.RecordsSkipped != 0 {
			t.Errorf("the health is %+v, and the totals are %+v", r.Health, r.Totals)
		}
		if warnings := j.warnings("ahead"); len(warnings) > 0 {
			t.Errorf("the job warns: %v", warnings)
		}
	})
}

func (j *watchedJob) awaitWarning(parts ...string) rest.Report {
	j.t.Helper()
	return j.await(func(rest.Report) error {
		if len(j.warnings(parts...)) == 0 {
			return errors.New("no warning has " + strings.Join(parts, " and "))
		}
		return nil
	})
}

// loudKey counts the calls of its method String.
type loudKey struct{ Name string }

var loudKeyCalls atomic.Int64

func (k loudKey) String() string {
	loudKeyCalls.Add(1)
	return k.Name
}

func TestJoinWithPairsFormatsNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := startEmbedded(t, buildGraph(t, func(j *stream.Job) {
			in := stream.KeyBy(generatedEvents(j, "in", 10, numbered("a-")), func(e event) loudKey { return loudKey{e.Key} })
			toReportingSink(stream.IntervalJoin(stream.Connect(in, in), "paid", 0, time.Minute, firstOf), "out")
		}))
		j.finish()
		if n := loudKeyCalls.Load(); n > 0 {
			t.Errorf("the job has formatted %d keys", n)
		}
	})
}
