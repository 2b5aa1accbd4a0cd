//go:build long

package shapes

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// Input is the input of the operators.
type Input struct {
	// Numbers counts from 0 in one subtask. Each number is its own event time in milliseconds.
	Numbers stream.Stream[int64]
	// Keys is the number of keys, over which the records are distributed round-robin. A window holds two
	// records of each key.
	Keys int64
	// Describe returns the text of a record in the results.
	Describe func(Record) string
	// Pending reports whether the asynchronous call for a number remains in flight until the job stops.
	Pending func(n int64) bool
}

// Line returns the result line of records that come from a place, which is an operator or one of its states.
func Line[T Record](in Input, place string, records ...T) string {
	parts := []string{place}
	for _, r := range records {
		parts = append(parts, fmt.Sprintf("#%d(%s)", r.Number(), in.Describe(r)))
	}
	return strings.Join(parts, " ")
}

// Keyed returns the records by their keys.
func Keyed[T Record](in Input, records stream.Stream[T]) stream.Keyed[int64, T] {
	return stream.KeyBy(records, func(r T) int64 { return r.Number() % in.Keys })
}

// All keeps the records of each type in each kind of state, and returns a line whenever records come out of it. The
// set of lines depends neither on the parallelism nor on timing.
func All(in Input) stream.Stream[string] {
	return stream.Union(store(in, "plain", NewPlain), store(in, "nested", NewNested), store(in, "hidden", NewHidden), store(in, "dynamic", NewDynamic))
}

func store[T Record](in Input, name string, newRecord func(int64) T) stream.Stream[string] {
	line := func(place string, records ...T) string { return Line(in, name+" "+place, records...) }
	one := stream.Parallelism(1)
	records := stream.Map(in.Numbers, newRecord, one)
	keyed := Keyed(in, records)
	round := time.Duration(in.Keys) * time.Millisecond
	windows := window.Tumbling(2 * round)
	anyRecord := func(T) bool { return true }
	age := func(r T) float64 { return -float64(r.Number()) }
	first := func(a, _ T) T { return a }
	ranking := func(place string, a agg.Aggregator[T, []byte, []T]) stream.Stream[string] {
		return stream.Aggregate(keyed, name+"-"+place, windows, a, func(_ int64, _ window.Span, top []T) string { return line(place, top...) })
	}
	return stream.Union(
		stream.Process(keyed, name+"-keyed", func(r *state.Registry) *keyedStates[T] {
			return newKeyedStates(r, line, agg.ReduceEncoded(first, mustCodec[T]()))
		}),
		stream.BroadcastProcess(stream.Connect(records, stream.Broadcast(records)), name+"-unkeyed",
			func(r *state.Registry) *operatorStates[T] { return newOperatorStates(r, line, in.Keys) }, one),
		stream.Apply(keyed, name+"-window", windows, func(_ int64, _ window.Span, all []T, emit func(string)) error {
			emit(line("window", all...))
			return nil
		}),
		stream.IntervalJoin(stream.Connect(keyed, keyed), name+"-join", round, round, func(a, b T) string { return line("join", a, b) }),
		stream.Match(keyed, name+"-pattern", pattern.Begin("a", anyRecord).Next("b", anyRecord).Within(2*round),
			func(_ int64, m pattern.Match[T]) string {
				return line("pattern", m.Records[0].Value, m.Records[1].Value)
			}),
		stream.AsyncMap(records, name+"-async", func(ctx context.Context, r T) (string, error) {
			if in.Pending(r.Number()) {
				<-ctx.Done()
			}
			return line("async", r), ctx.Err()
		}, stream.AsyncTimeout(time.Hour)),
		stream.FlatMap(table.Changes(table.Latest(keyed, name+"-table"), name+"-changes"), func(c table.Change[int64, T], emit func(string)) {
			if c.Old != nil {
				emit(line("table", *c.Old))
			}
		}),
		ranking("top", agg.Top(2, age)),
		ranking("top-n", agg.TopN(2, age, mustCodec[T]())))
}

func mustCodec[T any]() codec.Codec[T] {
	c, err := codec.For[T]()
	if err != nil {
		panic(err)
	}
	return c
}
