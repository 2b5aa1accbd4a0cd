//go:build long

package shapes

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// keyedStates emits the earlier records of a key from each kind of keyed state, and then adds the new record.
type keyedStates[T Record] struct {
	line     func(place string, records ...T) string
	value    state.Value[T]
	list     state.List[T]
	byNumber state.Map[int64, T]
	reduced  state.Aggregating[T, []byte, T]
}

func newKeyedStates[T Record](r *state.Registry, line func(string, ...T) string, reduce agg.Aggregator[T, []byte, T]) *keyedStates[T] {
	return &keyedStates[T]{line, state.ValueIn[T](r, "value"), state.ListIn[T](r, "list"), state.MapIn[int64, T](r, "map"), state.AggregatingIn(r, "reduced", reduce)}
}

func (f *keyedStates[T]) Process(c *stream.Ctx[int64, string], record T) error {
	value, found, valueErr := f.value.Lookup()
	reduced, _, reducedErr := f.reduced.Get()
	if found {
		c.Emit(f.line("value", value))
		c.Emit(f.line("list", slices.Collect(f.list.All())...))
		c.Emit(f.line("map", slices.Collect(f.byNumber.Values())...))
		c.Emit(f.line("reduced", reduced))
	}
	if err := errors.Join(valueErr, reducedErr, f.list.Err(), f.byNumber.Err()); err != nil {
		return err
	}
	return errors.Join(f.value.Set(record), f.list.Add(record), f.byNumber.Put(record.Number(), record), f.reduced.Add(record))
}

// operatorStates keeps the newest record of each key in an operator list and in broadcast state, and emits the
// record that a new record replaces. It must have one subtask.
type operatorStates[T Record] struct {
	line      func(place string, records ...T) string
	keys      int64
	list      state.OperatorList[T]
	broadcast state.Broadcast[int64, T]
}

func newOperatorStates[T Record](r *state.Registry, line func(string, ...T) string, keys int64) *operatorStates[T] {
	return &operatorStates[T]{line, keys, state.OperatorListIn[T](r, "list"), state.BroadcastIn[int64, T](r, "broadcast")}
}

func (f *operatorStates[T]) Process(c *stream.Ctx[stream.NoKey, string], record T) error {
	f.list.Add(record)
	if all := f.list.Get(); int64(len(all)) > f.keys {
		c.Emit(f.line("operator-list", all[0]))
		f.list.Update(all[1:])
	}
	return nil
}

func (f *operatorStates[T]) ProcessBroadcast(c *stream.Ctx[stream.NoKey, string], record T) error {
	key := record.Number() % f.keys
	old, found, err := f.broadcast.Get(key)
	if err != nil {
		return err
	}
	if found {
		c.Emit(f.line("broadcast", old))
	}
	return f.broadcast.Put(key, record)
}
