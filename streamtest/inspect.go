package streamtest

import (
	"maps"
	"math"
	"reflect"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// Any is a *Harness or *ConnectedHarness with any type arguments. The functions that inspect state
// accept it.
type Any interface{ inner() *core }

func (h *Harness[In, Out]) inner() *core { return h.core }

// Value returns the content of the value state or reducing state with the given name for a key. ok
// is false if the key has no value or the value has expired.
//
// If several operators declare a state of that name, write the name as "operator/name". If the
// state was declared with a codec option, pass the same option in opts; other options are not
// needed. Value fails the test if there is no such state, or if T or K does not match the
// declaration.
func Value[T any, K comparable](h Any, name string, key K, opts ...state.Option) (value T, ok bool) {
	h.inner().t.Helper()
	s := find(h.inner(), "Value", name, key)
	if s.field.Kind == entry.Reducing {
		inspect(s, opts, types(reflect.TypeFor[T]()), func(r *state.Registry, opts []state.Option) state.Reducing[T] {
			return state.ReducingIn(r, s.field.Name, func(a, _ T) T { return a }, opts...)
		}, func(v state.Reducing[T]) (err error) { value, ok, err = v.Lookup(); return err })
		return value, ok
	}
	inspect(s, opts, types(reflect.TypeFor[T]()), func(r *state.Registry, opts []state.Option) state.Value[T] {
		return state.ValueIn[T](r, s.field.Name, opts...)
	}, func(v state.Value[T]) (err error) { value, ok, err = v.Lookup(); return err })
	return value, ok
}

// List returns the elements of a key's list state, or nil if there are none. See Value for name,
// opts and failures.
func List[T any, K comparable](h Any, name string, key K, opts ...state.Option) (elements []T) {
	h.inner().t.Helper()
	s := find(h.inner(), "List", name, key)
	inspect(s, opts, types(reflect.TypeFor[T]()), func(r *state.Registry, opts []state.Option) state.List[T] {
		return state.ListIn[T](r, s.field.Name, opts...)
	}, func(l state.List[T]) (err error) { elements, err = l.Get(); return err })
	return elements
}

// Map returns the entries of a key's map state, or nil if there are none. See Value for name, opts
// and failures.
func Map[MK comparable, MV any, K comparable](h Any, name string, key K, opts ...state.Option) (entries map[MK]MV) {
	h.inner().t.Helper()
	s := find(h.inner(), "Map", name, key)
	inspect(s, opts, types(reflect.TypeFor[MK](), reflect.TypeFor[MV]()), func(r *state.Registry, opts []state.Option) state.Map[MK, MV] {
		return state.MapIn[MK, MV](r, s.field.Name, opts...)
	}, func(m state.Map[MK, MV]) error {
		entries = maps.Collect(m.All())
		return m.Err()
	})
	return entries
}

// Aggregating returns the result of a key's aggregating state. ok is false if the key has no such
// state. a must be the aggregator with which the state was declared. See Value for name and
// failures.
func Aggregating[In, Acc, Out any, K comparable](h Any, name string, key K, a agg.Aggregator[In, Acc, Out]) (result Out, ok bool) {
	h.inner().t.Helper()
	s := find(h.inner(), "Aggregating", name, key)
	inspect(s, nil, nil, func(r *state.Registry, opts []state.Option) state.Aggregating[In, Acc, Out] {
		return state.AggregatingIn(r, s.field.Name, a, opts...)
	}, func(v state.Aggregating[In, Acc, Out]) (err error) { result, ok, err = v.Get(); return err })
	return result, ok
}

// Keys returns the keys that have a value in the named keyed state, in no particular order, or nil
// if there are none. A key whose value has expired is included until the backend removes the value.
// See Value for name.
func Keys[K comparable](h Any, name string) (keys []K) {
	c := h.inner()
	c.t.Helper()
	op, field := c.field("Keys", name)
	encoding := keyEncoding[K](c, op)
	for _, s := range c.run.Subtasks(op.ID) {
		for _, section := range c.sections(s, field.Name, allGroups) {
			for data := section.data; len(data) > 0; {
				var e sectionEntry
				e, data = c.next(data, encoding.Format(), section.state)
				k, err := encoding.Decode(e.key)
				if err != nil {
					c.t.Fatal(err)
				}
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// Timers returns the times of a key's timers in a time domain, in ascending order, or nil if there
// are none. If the pipeline has several keyed operators, pass the operator's id as the last
// argument.
func Timers[K comparable](h Any, domain stream.TimeDomain, key K, operator ...string) (times []time.Time) {
	c := h.inner()
	c.t.Helper()
	op := c.keyed("Timers", operator)
	at := entry.EventTime
	if domain == stream.ProcessingTime {
		at = entry.ProcessingTime
	}
	field := heap.NewTimerField(at)
	s := locate(c, op, field, key)
	if s.data == nil {
		return nil
	}
	s.open([]*entry.Field{field}, new(entry.Cursor), func(store *heap.Store[K]) error {
		advance := store.AdvanceEventTime
		if at == entry.ProcessingTime {
			advance = store.AdvanceProcessingTime
		}
		for more := true; more; {
			var err error
			_, more, err = advance(math.MaxInt64, math.MaxInt, func(millis int64) error {
				times = append(times, time.UnixMilli(millis).UTC())
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return times
}
