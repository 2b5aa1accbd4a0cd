package stream

import (
	"bytes"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/state/reduction"
	"github.com/weirstream/weir/state"
)

// Reduce keeps one value per key and emits it after every record, with the event time of that
// record. The first record of a key becomes its value. For each further record b, the value a
// becomes f(a, b). All subtasks share f, which may change and return a, but must not change b.
//
// In batch mode Reduce emits only the final value of each key, when the input ends, with the
// greatest event time of the key's records.
//
// T is any type that state.ValueIn can store; see RecordCodec and MigrateRecords. The state grows
// with the number of keys, unless you pass TimeToLive.
func Reduce[K comparable, T any](s Keyed[K, T], id string, f func(a, b T) T, opts ...Option) Stream[T] {
	j := s.stream.job
	set := applyWithoutWindows(j, runningNode(id, "reduce", keyedEdges(s)), opts)
	set.ResultKeyHash = keyHash(s)
	if f == nil {
		j.failf(set.Site, "operator %q: the reduce function is nil", id)
	}
	stored, immutable := set.recordOptions(reflect.TypeFor[T]()), alias.Immutable(reflect.TypeFor[T]())
	return addRunning(j, set, func(e *runningEnv) runningFold[K, T, T] {
		return &reduceFold[K, T]{f: f, immutable: immutable, value: state.ValueIn[T](e.registry, "value", slices.Concat(stored, e.ttl)...)}
	})
}

// reduceFold is the runningFold of Reduce.
type reduceFold[K comparable, T any] struct {
	f     func(a, b T) T
	value state.Value[T]
	// immutable is true if f cannot change anything that a T refers to.
	immutable bool
	// latest is the value after the last Add.
	latest T
}

func (r *reduceFold[K, T]) Add(v *T) (bool, error) {
	old, ok, err := r.value.Lookup()
	if err != nil {
		return false, err
	}
	if !ok {
		r.latest = *v
		return true, r.value.Set(r.latest)
	}
	r.reduce(&old, v)
	if r.immutable && reduceSameMemory(unsafe.Pointer(&old), unsafe.Pointer(&r.latest), unsafe.Sizeof(old)) {
		return true, nil // f has returned the stored value, which need not be encoded again.
	}
	return true, r.value.Set(r.latest)
}

// reduce sets r.latest.
func (r *reduceFold[K, T]) reduce(old, v *T) {
	returned := false
	defer reduction.CheckStored(&returned, func() {
		a, _ := r.value.Get() // f may have changed old. Add has read the value without an error.
		b, _ := r.value.Get()
		r.f(a, b)
	})
	r.latest, returned = r.f(*old, *v), true
}

func (r *reduceFold[K, T]) Result(_ K, out *T, added bool) (ok bool, err error) {
	if added {
		*out = r.latest
		return true, nil
	}
	*out, ok, err = r.value.Lookup()
	return ok, err
}

func reduceSameMemory(a, b unsafe.Pointer, size uintptr) bool {
	return bytes.Equal(unsafe.Slice((*byte)(a), size), unsafe.Slice((*byte)(b), size))
}
