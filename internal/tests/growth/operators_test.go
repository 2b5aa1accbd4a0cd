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
	each := window.Tumbling(step)
	apart := window.Session(step / 2)
	merging := window.Session(step)
	kept, early := stream.AllowedLateness(forever), stream.Trigger(window.EarlyEventTime(step/2))
	sketches := agg.Pair(agg.Distinct(event.number), agg.QuantileOf(0.5, event.number))
	return []growthCase{
		{"tumbling", cached, in(random, skewed, reversed, batch), count(each)},
		{"tumbling with lateness", cached, in(live, late), count(each, kept)},
		{"sliding", cached, in(random, live), count(window.Sliding(30*step, step))},
		{"cumulative", cached, in(random, live), count(window.Cumulative(10*step, step), kept)},
		{"days", cached, in(random), count(window.Days(time.UTC))},
		{"sessions", cached, anyOrder, count(apart)},
		{"sessions with lateness", cached, in(live, late), count(apart, kept)},
		{"merging sessions", cached, in(random, skewed), count(merging)},
		{"sessions by record", cached, in(reversed), count(window.SessionBy(func(e event) time.Duration { return step / time.Duration(1+e.I%2) }))},
		{"count windows", cached, in(live), count(window.SlidingCount(10, 3))},
		{"long count windows", spilled, in(live), func(in input) output {
			n := int(in.half / step)
			return apply(window.SlidingCount(n, n/2+1))(in)
		}},
		{"processing time", heapOnly, in(clocked), count(window.Sliding(4*step, step, window.ProcessingTime()))},
		{"sketches", cached, in(random), aggregate(sketches, window.Tumbling(forever))},
		{"sketches in many windows", cached, in(reversed), aggregate(sketches, each)},

		{"early trigger", heapOnly, in(random, reversed), count(each, early)},
		{"early trigger with lateness", mixed, in(live, late), count(each, early, kept)},
		{"early trigger of sessions", heapOnly, in(live, random), count(apart, early, kept)},
		{"count trigger of merging sessions", spilled, in(random), count(merging, stream.Trigger(window.CountTrigger(2)))},
		{"trigger by the clock", heapOnly, in(clocked, batch), count(each, stream.Trigger(window.EarlyProcessingTime(20*step)), kept)},
		{"global window", spilled, in(live), apply(window.Global(), stream.Trigger(window.Purging(window.CountTrigger(10))))},

		{"apply to one window", spilled, in(live), apply(window.Tumbling(forever))},
		{"apply to many windows", heapOnly, in(random, live), apply(window.Sliding(2*step, step), kept)},
		{"apply to merging sessions", spilled, anyOrder, apply(merging)},
		{"co-group", mixed, in(random), func(in input) output {
			return stream.CoGroup(in.connected(), "op", apart, func(_ string, _ window.Span, _, _ []event, emit func(int64)) error {
				emit(1)
				return nil
			})
		}},
	}
}

func joinCases() []growthCase {
	return []growthCase{
		{"window join", spilled, in(random), func(in input) output {
			return stream.WindowJoin(in.connected(), "op", window.Tumbling(2*step), one[event, event])
		}},
		{"interval join", spilled, anyOrder, func(in input) output {
			return stream.IntervalJoin(in.connected(), "op", -step, step, one[event, event])
		}},
		{"outer interval join", spilled, anyOrder, func(in input) output {
			return stream.FullIntervalJoin(in.connected(), "op", in.half-step, in.half+step, one[*event, *event])
		}},
		{"temporal join", spilled, anyOrder, func(in input) output {
			return stream.TemporalJoin(in.connected(), "op", in.half, one[event, event])
		}},
		{"temporal join with late records", spilled, in(late, live), func(in input) output {
			versions := stream.NewTag[event]("late versions")
			out := stream.TemporalJoin(in.connected(), "op", forever, one[event, event], stream.AllowedLateness(forever), stream.LateSecondTo(versions))
			return stream.Union(out, stream.Map(stream.SideOutput(out, versions), event.number))
		}},
		{"latest join", spilled, in(skewed, live), func(in input) output {
			return stream.LatestJoin(in.connected(), "op", forever, one[event, event])
		}},
		{"latest join without a value", spilled, in(live, clocked), func(in input) output {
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
		{"pattern of neighbors", heapOnly, anyOrder, match(begin.Next("b", event.odd))},
		{"pattern with open starts", mixed, in(live, random), match(begin.FollowedBy("b", event.last))},
		{"pattern of an absence", heapOnly, in(live), match(begin.NotFollowedBy("b", event.last))},
		{"pattern with a limit of a step", mixed, in(live, random), func(in input) output {
			return match(begin.FollowedBy("b", event.last).StepWithin(in.half / 2))(in)
		}},
		{"pattern with a sequence", heapOnly, in(live),
			match(pattern.BeginSequence(begin.Next("b", event.odd)).Times(3).FollowedBy("c", event.last))},
		{"pattern with a loop", heapOnly, in(live), match(begin.AtLeast(3).FollowedBy("b", event.last).SkipPastLast())},
	}
}

func otherCases() []growthCase {
	call := func(_ context.Context, e event) (int64, error) { return e.I, nil }
	return []growthCase{
		{"dedupe", spilled, in(live, clocked), func(in input) output { return stream.Map(stream.Dedupe(in.keyed(), "op", step), event.number) }},
		{"dedupe in event time", spilled, anyOrder, func(in input) output {
			return stream.Map(stream.Dedupe(in.keyed(), "op", step, stream.DedupeInEventTime(), stream.AllowedLateness(in.half)), event.number)
		}},
		{"frequent requests to forget", spilled, in(live, random),
			count(window.Tumbling(10*step), stream.ForgetWhen(func(e event) bool { return e.I%50 == 7 }))},
		{"one request to forget", mixed, in(live, random),
			apply(window.Tumbling(step), stream.AllowedLateness(forever), stream.ForgetWhen(func(e event) bool { return e.I == e.N/2 }))},
		{"reduce", spilled, in(live, batch), func(in input) output {
			return stream.Map(stream.Reduce(in.keyed(), "op", func(_, b event) event { return b }), event.number)
		}},
		{"running aggregate", spilled, in(live, batch), func(in input) output {
			return stream.RunningAggregate(in.keyed(), "op", agg.Count[event](), one[string, int64])
		}},
		{"running top", spilled, in(live, batch), func(in input) output {
			return stream.RunningTop(in.keyed(), "op", 5, event.number, one[string, []event])
		}},
		{"async", spilled, in(live), func(in input) output { return stream.AsyncMap(in.events, "op", call) }},
		{"keyed async", spilled, in(live), func(in input) output {
			return stream.KeyedAsyncMap(in.keyed(), "op", call, stream.AsyncLimit(int(in.half/step)))
		}},
	}
}
