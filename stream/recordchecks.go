package stream

import (
	"reflect"
	"strings"
	"sync"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/state"
)

// This file holds what lets an operator with state divert a record and still keep its state consistent.

// addCheck appends a check to graph.Failures.Checks.
func addCheck[T any](n *graph.Node, input int, check func(*T) error) {
	earlier, _ := n.Failures.Checks[input].(func(*T) error)
	n.Failures.Checks[input] = func(v *T) error {
		if earlier != nil {
			if err := earlier(v); err != nil {
				return err
			}
		}
		return check(v)
	}
}

// checkAdd adds each record to an empty accumulator, because an Add that fails may have changed a part of
// the accumulator.
func checkAdd[In, Acc, Mid any](n *graph.Node, a agg.Aggregator[In, Acc, Mid]) {
	// A ranking calls its comparison only with a second record.
	compares := strings.Contains(a.Kind(), "ranking(")
	addCheck(n, 0, func(v *In) error {
		acc := new(Acc)
		a.Init(acc)
		err := a.Add(acc, *v)
		if err == nil && compares {
			_ = a.Merge(acc, alias.Copy(acc)) // Only a panic counts: an error could be an overflow of the doubled value.
		}
		return err
	})
}

// checkStorable encodes each record of an input whose records the operator stores. It must follow
// recordOptions.
func checkStorable[T any](s *settings, input int) {
	t := reflect.TypeFor[T]()
	given, _ := s.codecs[t].(codec.Codec[T])
	if given == nil && !alias.HasPointers(t) {
		return
	}
	codecOf := sync.OnceValue(func() codec.Codec[T] {
		if given != nil {
			return given
		}
		c, _ := codec.For[T]() // The state has reported the error.
		return c
	})
	addCheck(s.Node, input, func(v *T) (err error) {
		if t.Kind() == reflect.Pointer && reflect.ValueOf(*v).IsNil() {
			return state.ErrNil
		}
		if c := codecOf(); c != nil {
			_, err = c.Append(nil, *v)
		}
		return err
	})
}
