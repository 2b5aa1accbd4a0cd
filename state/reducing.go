package state

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/reduction"
)

// Reducing is a handle on one value per key, into which added values are folded.
type Reducing[T any] struct {
	c      *cell.Single
	reduce func(a, b T) T
}

// ReducingIn declares a reducing state. reduce combines the stored value a with the added value b.
// It must not keep or modify either argument.
func ReducingIn[T any](r *Registry, name string, reduce func(a, b T) T, opts ...Option) Reducing[T] {
	if reduce == nil {
		r.core().Fail(name, errNoReduce)
	}
	return Reducing[T]{cell.NewSingle(r.core(), name, entry.Reducing, anycodec.TypeOf[T](), collect(opts)), reduce}
}

// Add folds v into the value of the current key. If there is no value, v becomes the value.
func (s *Reducing[T]) Add(v T) error {
	c, added := s.c, erased.Borrow(erased.RefTo(&v))
	p := c.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	if !c.Field.Has(p) || c.TTL.On() && !c.TTL.Visible(*cell.TimeAt(c.Field.At(p)), c.Cursor.Now) {
		return c.Store(added)
	}
	var old T
	if err := c.Get(c.Slot(p), c.Cursor.Arena, erased.Borrow(erased.RefTo(&old))); err != nil {
		return err
	}
	if !c.Cursor.Diverts { // The caller may recover its own panic.
		v = s.reduce(old, v)
		return c.Store(added)
	}
	returned := false
	defer reduction.CheckStored(&returned, func() { s.reduce(old, old) })
	v, returned = s.reduce(old, v), true
	return c.Store(added)
}

// Get returns the value, the zero T if nothing was added.
func (s *Reducing[T]) Get() (T, error) {
	v, _, err := s.Lookup()
	return v, err
}

// Lookup returns the value, and false if nothing was added.
func (s *Reducing[T]) Lookup() (v T, ok bool, err error) {
	ok, err = s.c.Lookup(erased.Borrow(erased.RefTo(&v)))
	return v, ok, err
}

// Clear removes the value.
func (s *Reducing[T]) Clear() error { return s.c.Remove() }
