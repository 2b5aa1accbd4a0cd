//go:build long && cgo && !race

package age

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func count(key func(record) string, w window.Assigner, opts ...stream.Option) query {
	return func(in records) records {
		result := func(key string, _ window.Span, n int64) record { return record{Key: key, N: n} }
		return stream.Aggregate(stream.KeyBy(in, key), "op", w, agg.Count[record](), result, opts...)
	}
}

func apply(key func(record) string, w window.Assigner, opts ...stream.Option) query {
	return func(in records) records {
		emitFirst := func(_ string, _ window.Span, all []record, emit func(record)) error {
			emit(all[0])
			return nil
		}
		return stream.Apply(stream.KeyBy(in, key), "op", w, emitFirst, opts...)
	}
}

func windowFeatures() []feature {
	tumbling, sliding := window.Tumbling(life), window.Sliding(life, life/2)
	late, early := stream.AllowedLateness(life/2), stream.Trigger(window.EarlyEventTime(life/2))
	return append([]feature{
		operator("tumbling windows", count(byRecord, tumbling)),
		operator("sliding windows with lateness", count(byPair, sliding, late)),
		operator("windows with a trigger", count(byPair, tumbling, early, late)),
		operator("sessions", count(byVisit, window.Session(life))),
		operator("count windows", apply(byVisit, window.Count(lifeSteps))),
		operator("records of sliding windows", apply(byPair, sliding)),
	}, variations([]feature{
		operator("cumulative windows", count(byRecord, window.Cumulative(life, life/2))),
		operator("windows with conditions", func(in records) records {
			result := func(key string, _ window.Span, _ float64) record { return record{Key: key} }
			spread := agg.Filter(agg.StdDevPop(record.number), record.odd)
			return stream.Aggregate(stream.KeyBy(in, byRecord), "op", sliding, spread, result)
		}),
		operator("empty windows", count(byPair, tumbling, stream.EmitEmptyWindows(life))),
		operator("windows in processing time", count(byRecord, window.Tumbling(life, window.ProcessingTime()))),
		operator("windows of the latest records", count(byPair, tumbling, stream.LatestBy(record.key))),
		spilling("sliding count windows", apply(byShard, window.SlidingCount(int(*perStep), int(*perStep/2)))),
		operator("global windows", apply(byVisit, window.Global(), stream.Trigger(window.BatchTrigger(8, life)))),
		spilling("records of spilled windows", apply(byShard, window.Sliding(2*life, life))),
		operator("records of sessions", apply(byVisit, window.Session(life))),
		{"calendar windows", keyed, calendarWindows},
	})...)
}

// calendarWindows lets a day of event time pass in each lifetime.
func calendarWindows(r *rig) {
	r.setQuery(func(in records) records {
		at := func(r record) time.Time { return time.Unix(r.N*24*60*60/(lifeSteps**perStep), 0) }
		return count(byRecord, window.Days(time.UTC))(stream.AssignEventTime(in, "days", watermark.Bounded(0, at)))
	})
}

type sides = stream.Connected[stream.Keyed[string, record], stream.Keyed[string, record]]

// halves connects the odd records with the even ones.
func halves(in records, key func(record) string) sides {
	odd, even := stream.Filter(in, record.odd), stream.Filter(in, record.even)
	return stream.Connect(stream.KeyBy(odd, key), stream.KeyBy(even, key))
}

func first(a, _ record) record { return a }

func left(a record, _ *record) record { return a }

func joinFeatures() []feature {
	either := func(a, b *record) record { return *cmp.Or(a, b) }
	return append([]feature{
		operator("window join", func(in records) records {
			return stream.WindowJoin(halves(in, byPair), "op", window.Tumbling(life), first)
		}),
		operator("interval join", func(in records) records {
			return stream.IntervalJoin(halves(in, byPair), "op", -life, life, first)
		}),
		operator("temporal join", func(in records) records {
			return stream.TemporalJoin(halves(in, byPair), "op", life, first)
		}),
		operator("latest join", func(in records) records {
			return stream.LatestJoin(halves(in, byPair), "op", life, first)
		}),
	}, variations([]feature{
		operator("temporal join with lateness", func(in records) records {
			return stream.TemporalJoin(halves(in, byPairOfVisits), "op", life, first, stream.AllowedLateness(life))
		}),
		operator("outer interval join", func(in records) records {
			return stream.FullIntervalJoin(halves(in, byRecord), "op", -life, life, either)
		}),
		operator("latest join without a value", func(in records) records {
			return stream.LeftLatestJoin(halves(in, byRecord), "op", life, left)
		}),
	})...)
}

func startOf(_ string, m pattern.Match[record]) record { return m.First("start") }

func match(key func(record) string, p pattern.Pattern[record]) query {
	return func(in records) records {
		return stream.Match(stream.KeyBy(in, key), "op", p.Within(life), startOf)
	}
}

func byNumber(a, b record) int { return int(a.N - b.N) }

func dedupe(ttl time.Duration, opts ...stream.Option) query {
	return func(in records) records { return stream.Dedupe(stream.KeyBy(in, byRecord), "op", ttl, opts...) }
}

// slowCall takes longer than a step, so that each checkpoint stores calls in progress.
func slowCall(ctx context.Context, r record) (record, error) {
	select {
	case <-time.After(stepTime * 5 / 4):
		return r, nil
	case <-ctx.Done():
		return r, ctx.Err()
	}
}

// failsAlways makes each record wait until its time is over.
func failsAlways(_ context.Context, r record) (record, error) {
	return r, errors.New("service unavailable")
}

func retryLater(key func(record) string) query {
	return func(in records) records {
		failed := stream.NewTag[stream.AsyncFailure[record]]("failed")
		results := stream.KeyedAsyncMap(stream.KeyBy(in, key), "op", failsAlways,
			stream.AsyncRetryLater(life, math.MaxInt), stream.AsyncRetry{Delay: life / 2}, stream.AsyncFailuresTo(failed))
		failures := stream.Map(stream.SideOutput(results, failed), func(f stream.AsyncFailure[record]) record { return f.Record })
		return stream.Union(results, failures)
	}
}

func otherFeatures() []feature {
	start, forget := pattern.Begin("start", pattern.Any[record]), stream.TimeToLive(life)
	limit := stream.AsyncLimit(int(lifeSteps * *perStep))
	return append([]feature{
		operator("dedupe", dedupe(life)),
		operator("dedupe in event time", dedupe(life, stream.DedupeInEventTime())),
		operator("running aggregate", func(in records) records {
			result := func(key string, n int64) record { return record{Key: key, N: n} }
			return stream.RunningAggregate(stream.KeyBy(in, byRecord), "op", agg.Count[record](), result, forget)
		}),
		operator("forgotten keys", func(in records) records {
			// The state and the timer of a visit would stay forever without the request.
			endsVisit := stream.ForgetWhen(func(r record) bool { _, last := visitOf(r); return last })
			return stream.Dedupe(stream.KeyBy(in, byVisit), "op", 1000*life, stream.DedupeInEventTime(), endsVisit)
		}),
		operator("pattern", match(byPair, start.FollowedBy("end", record.odd))),
		operator("pattern with a limit of a step", func(in records) records {
			p := start.NotFollowedBy("end", record.deleted).StepWithin(life)
			return stream.Match(stream.KeyBy(in, byRecord), "op", p, startOf)
		}),
		{"async", unkeyed, func(r *rig) {
			r.setQuery(func(in records) records { return stream.AsyncMap(in, "op", slowCall, limit) })
		}},
		{"keyed async", unkeyed, func(r *rig) {
			r.setQuery(func(in records) records {
				return stream.KeyedAsyncMap(stream.KeyBy(in, byRecord), "op", slowCall, limit)
			})
		}},
		operator("retries from state", retryLater(byPair)),
	}, variations([]feature{
		spilling("retries of spilled backlogs", retryLater(byShard)),
		operator("reduce", func(in records) records {
			return stream.Reduce(stream.KeyBy(in, byPair), "op", first, forget)
		}),
		operator("running top", func(in records) records {
			result := func(_ string, top []record) record { return top[0] }
			return stream.RunningTop(stream.KeyBy(in, byPair), "op", 2, record.number, result, forget)
		}),
		operator("pattern that breaks ties", match(byPair, start.FollowedBy("end", record.odd).BreakTies(byNumber))),
		operator("pattern with a sequence",
			match(byPair, pattern.BeginSequence(start).OneOrMore().FollowedBy("end", record.odd))),
		operator("pattern of an absence", match(byRecord, start.NotFollowedBy("end", record.deleted))),
	})...)
}
