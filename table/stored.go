package table

import (
	"reflect"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/state"
)

// storedRows is a state with one row per key.
type storedRows[V any] struct {
	state state.Value[V]
	// flat is true if == compares the contents of two rows.
	flat bool
	// read and written hold rows that would otherwise be allocated.
	read, written V
}

func newStoredRows[V any](r *state.Registry, name string, opts []state.Option) storedRows[V] {
	return storedRows[V]{state: state.ValueIn[V](r, name, opts...), flat: isFlat(reflect.TypeFor[V]())}
}

func isFlat(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return t.Kind() == reflect.String || t.Comparable() && !alias.HasPointers(t)
	}
	for f := range t.Fields() {
		if !isFlat(f.Type) {
			return false
		}
	}
	return true
}

// get returns the row of the current key, or nil. The pointer is valid until the next call.
func (s *storedRows[V]) get() (_ *V, err error) {
	var found bool
	if s.read, found, err = s.state.Lookup(); !found {
		return nil, err
	}
	return &s.read, nil
}

// set stores the row of the current key, or deletes it if v is nil.
func (s *storedRows[V]) set(v *V) error {
	if v == nil {
		return s.state.Clear()
	}
	return s.state.Set(*v)
}

// replace is get followed by set. changed is false after an error.
func (s *storedRows[V]) replace(v *V) (old *V, changed bool, err error) {
	if old, err = s.get(); err == nil {
		err = s.set(v)
	}
	switch {
	case err != nil:
		return nil, false, err
	case old == nil || v == nil:
		return old, old != v, nil
	case s.flat:
		return old, any(*old) != any(*v), nil
	}
	// Storing can change a value, for example a nil slice to an empty one, so the stored forms are compared.
	s.written, err = s.state.Get()
	return old, err == nil && !reflect.DeepEqual(old, &s.written), err
}

// keyOptions returns the options of a state whose values are keys. The default codec of a struct with
// strings would refuse unexported fields, which a key may have.
func keyOptions[K comparable]() []state.Option {
	t := reflect.TypeFor[K]()
	encoding, err := keygroup.NewEncoding[K]()
	if err != nil || t.Kind() == reflect.String || !alias.HasPointers(t) { // addKeyed reports the error.
		return nil
	}
	return []state.Option{state.Codec[K](keyCodec[K]{encoding})}
}

type keyCodec[K comparable] struct{ keygroup.Encoding[K] }

func (c keyCodec[K]) Append(dst []byte, k K) ([]byte, error) { return c.Encoding.Append(dst, k), nil }

// copyOf returns a pointer that user code may keep.
func copyOf[V any](v *V) *V {
	if v == nil {
		return nil
	}
	return new(*v)
}
