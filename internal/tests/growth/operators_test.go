//go:build long && unix && !race && !invariants

package growth

import (
	"context"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func aggregate[Acc, R any](a agg.Aggregator[event, Acc, R], w window.Assigner, opts ...stream.Option) pipeline {
	return func(in input) output {
		return stream.Aggregate(in.keyed(), "op", w, a, func(string, window.Span, R) int64 { return 1 }, opts...)
	}
}

func count(w window.Assigner, opts ...stream.Option) pipeline {
	return aggregate(agg.Count[event](), w, opts...)
}

func apply(w window.Assigner, opts ...stream.Option) pipeline {
	return func(in input) output {
		return stream.Apply(in.keyed(), "op", w, func(_ string, _ window.Span, records []event, emit func(int64)) error {
			emit(int64(len(records)))
			return nil
		}, opts...)
	}
}

// one is the result function of any operator with two arguments.
func one[A, B any](A, B) int64 { return 1 }

func windowCases() []growthCase {
	// Each record has a window of its own in each and in apart. All records end up in one session of merging.
	each, apart, merging := window.Tumbling(step), window.Session(step/2), window.Session(step)
	kept, early := stream.AllowedLateness(forever), stream.Trigger(window.EarlyEventTime(step/2))
	sketches := agg.Pair(agg.Distinct(event.number), agg.QuantileOf(0.5, event.number))
	return []growthCase{
		{"tumbling", in(random, skewed, reversed, batch), count(each)},
		{"tumbling with lateness", in(live, late), count(each, kept)},
		{"sliding", in(random, live), count(window.Sliding(30*step, step))},
		{"cumulative", in(random, live), count(window.Cumulative(10*step, step), kept)},
		{"days", in(random), count(window.Days(time.UTC))},
		{"sessions", anyOrder, count(apart)},
		{"sessions with lateness", in(live, late), count(apart, kept)},
		{"merging sessions", in(random, skewed), count(merging)},
		{"sessions by record", in(reversed), count(window.SessionBy(func(e event) time.Duration { return step / time.Duration(1+e.I%2) }))},
		{"count windows", in(live), count(window.SlidingCount(10, 3))},
		{"long count windows", in(live), func(in input) output {
			n := int(in.half / step)
			return apply(window.SlidingCount(n, n/2+1))(in)
		}},
		{"processing time", in(clocked), count(window.Sliding(4*step, step, window.ProcessingTime()))},
		{"sketches", in(random), aggregate(sketches, window.Tumbling(forever))},
		{"sketches in many windows", in(reversed), aggregate(sketches, each)},

		{"early trigger", in(random, reversed), count(each, early)},
		{"early trigger with lateness", in(live, late), count(each, early, kept)},
		{"early trigger of sessions", in(live, random), count(apart, early, kept)},
		{"count trigger of merging sessions", in(random), count(merging, stream.Trigger(window.CountTrigger(2)))},
		{"trigger by the clock", in(clocked, batch), count(each, stream.Trigger(window.EarlyProcessingTime(20*step)), kept)},
		{"global window", in(live), apply(window.Global(), stream.Trigger(window.Purging(window.CountTrigger(10))))},

		{"apply to one window", in(live), apply(window.Tumbling(forever))},
		{"apply to many windows", in(random, live), apply(window.Sliding(2*step, step), kept)},
		{"apply to merging sessions", anyOrder, apply(merging)},
		{"co-group", in(random), func(in input) output {
			return stream.CoGroup(in.connected(), "op", apart, func(_ string, _ window.Span, _, _ []event, emit func(int64)) error {
				emit(1)
				return nil
			})
		}},
	}
}

func joinCases() []growthCase {
	return []growthCase{
		{"window join", in(random), func(in input) output {
			return stream.WindowJoin(in.connected(), "op", window.Tumbling(2*step), one[event, event])
		}},
		{"interval join", anyOrder, func(in input) output {
			return stream.IntervalJoin(in.connected(), "op", -step, step, one[event, event])
		}},
		{"outer interval join", anyOrder, func(in input) output {
			return stream.FullIntervalJoin(in.connected(), "op", in.half-step, in.half+step, one[*event, *event])
		}},
		{"temporal join", anyOrder, func(in input) output {
			return stream.TemporalJoin(in.connected(), "op", in.half, one[event, event])
		}},
		{"latest join", in(skewed, live), func(in input) output {
			return stream.LatestJoin(in.connected(), "op", forever, one[event, event])
		}},
		{"latest join without a value", in(live, clocked), func(in input) output {
			return stream.LeftLatestJoin(in.connected(), "op", forever, one[event, *event], stream.WaitForValue(in.half), stream.DeleteWhen(event.odd))
		}},
	}
}

func patternCases() []growthCase {
	match := func(p pattern.Pattern[event]) pipeline {
		return func(in input) output {
			return stream.Match(in.keyed(), "op", p.Within(in.half), one[string, pattern.Match[event]])
		}
	}
	begin := pattern.Begin("a", event.even)
	return []growthCase{
		{"pattern of neighbors", anyOrder, match(begin.Next("b", event.odd))},
	}
}

func otherCases() []growthCase {
	call := func(_ context.Context, e event) (int64, error) { return e.I, nil }
	return []growthCase{
		{"dedupe", in(live, clocked), func(in input) output { return stream.Map(stream.Dedupe(in.keyed(), "op", step), event.number) }},
		{"dedupe in event time", anyOrder, func(in input) output {
			return stream.Map(stream.Dedupe(in.keyed(), "op", step, stream.DedupeInEventTime(), stream.AllowedLateness(in.half)), event.number)
		}},
		{"reduce", in(live, batch), func(in input) output {
			return stream.Map(stream.Reduce(in.keyed(), "op", func(_, b event) event { return b }), event.number)
		}},
		{"running aggregate", in(live, batch), func(in input) output {
			return stream.RunningAggregate(in.keyed(), "op", agg.Count[event](), one[string, int64])
		}},
		{"running top", in(live, batch), func(in input) output {
			return stream.RunningTop(in.keyed(), "op", 5, event.number, one[string, []event])
		}},
		{"async", in(live), func(in input) output { return stream.AsyncMap(in.events, "op", call) }},
		{"keyed async", in(live), func(in input) output {
			return stream.KeyedAsyncMap(in.keyed(), "op", call, stream.AsyncLimit(int(in.half/step)))
		}},
	}
}
