package operator

import (
	"unsafe"

	"github.com/weirstream/weir/state"
)

// Value is a state.Value without its type.
type Value struct {
	// Lookup sets *v to the value of the current key, or to zero.
	Lookup func(v unsafe.Pointer) (found bool, err error)
	Set    func(v unsafe.Pointer) error
	Clear  func() error
}

// ValueIn is state.ValueIn.
//
//go:noinline
func ValueIn[T any](r *state.Registry, name string, opts []state.Option) Value {
	s := state.ValueIn[T](r, name, opts...)
	return Value{
		Lookup: func(v unsafe.Pointer) (found bool, err error) {
			*(*T)(v), found, err = s.Lookup()
			return found, err
		},
		Set:   func(v unsafe.Pointer) error { return s.Set(*(*T)(v)) },
		Clear: func() error { return s.Clear() },
	}
}
