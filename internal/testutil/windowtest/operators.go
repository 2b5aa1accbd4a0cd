package windowtest

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// Operator applies a window operator that emits one result per firing, with the ids in ascending
// order.
type Operator func(in stream.Stream[Record], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string]

// AggregateFixed is the Operator for stream.Aggregate with IDSet.
func AggregateFixed(in stream.Stream[Record], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.Aggregate(stream.KeyBy(in, KeyOf), id, w, IDSet{}, Result, opts...)
}

// AggregateFlat is the Operator for stream.Aggregate with IDList.
func AggregateFlat(in stream.Stream[Record], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.Aggregate(stream.KeyBy(in, KeyOf), id, w, IDList{}, SortedResult, opts...)
}

// Apply is the Operator for stream.Apply.
func Apply(in stream.Stream[Record], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.Apply(stream.KeyBy(in, KeyOf), id, w, func(key string, w window.Span, records []Record, emit func(string)) error {
		emit(SortedResult(key, w, IDsOf(records)))
		return nil
	}, opts...)
}

// Connect makes the even ids the first input, and the odd ids the second.
func Connect(in stream.Stream[Record], id string) stream.Connected[stream.Keyed[string, Record], stream.Keyed[string, Record]] {
	side := func(parity int64) stream.Keyed[string, Record] {
		return stream.KeyBy(stream.Filter(in, func(r Record) bool { return r.ID%2 == parity },
			stream.ID(fmt.Sprint(id, "-input-", parity)), stream.Parallelism(1)), KeyOf)
	}
	return stream.Connect(side(0), side(1))
}

// CoGroup is the Operator for stream.CoGroup.
func CoGroup(in stream.Stream[Record], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.CoGroup(Connect(in, id), id, w, func(key string, w window.Span, first, second []Record, emit func(string)) error {
		if slices.ContainsFunc(first, func(r Record) bool { return r.ID%2 == 1 }) || slices.ContainsFunc(second, func(r Record) bool { return r.ID%2 == 0 }) {
			return fmt.Errorf("the inputs are mixed up: %v, %v", first, second)
		}
		emit(SortedResult(key, w, IDsOf(append(first, second...))))
		return nil
	}, opts...)
}

// NamedOperator is an Operator with its name in tests.
type NamedOperator struct {
	Name string
	Op   Operator
}

// Operators has one Operator for each way in which a window stores its records.
var Operators = []NamedOperator{{"fixed", AggregateFixed}, {"flat", AggregateFlat}, {"apply", Apply}, {"co-group", CoGroup}}
