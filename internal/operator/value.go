package operator

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/state"
)

// Value is a state.Value without its type.
type Value struct {
	// Lookup sets *v to the value of the current key, or to zero.
	Lookup func(v erased.Ref) (found bool, err error)
	Set    func(v erased.Ref) error
	Clear  func() error
}

// ValueIn is state.ValueIn.
//
//go:noinline
func ValueIn[T any](r *state.Registry, name string, opts []state.Option) Value {
	s := state.ValueIn[T](r, name, opts...)
	return Value{
		Lookup: func(v erased.Ref) (found bool, err error) {
			*erased.As[T](v), found, err = s.Lookup()
			return found, err
		},
		Set:   func(v erased.Ref) error { return s.Set(*erased.As[T](v)) },
		Clear: func() error { return s.Clear() },
	}
}
