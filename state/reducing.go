package state

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/reduction"
)

// Reducing is a handle on one value per key, into which added values are folded.
type Reducing[T any] struct {
	c      *single[T]
	reduce func(a, b T) T
}

// ReducingIn declares a reducing state. reduce combines the stored value a with the added value b.
// It must not keep or modify either argument.
func ReducingIn[T any](r *Registry, name string, reduce func(a, b T) T, opts ...Option) Reducing[T] {
	if reduce == nil {
		r.fail(name, errNoReduce)
	}
	return Reducing[T]{newSingle[T](r, name, entry.Reducing, collect(opts)), reduce}
}

// Add folds v into the value of the current key. If there is no value, v becomes the value.
func (s *Reducing[T]) Add(v T) error {
	c := s.c
	p := c.base.cur.P
	if p == nil {
		return ErrNoKey
	}
	if !c.base.f.Has(p) || c.base.ttl.on() && !c.base.ttl.visible(*timeAt(c.base.f.At(p)), c.base.cur.Now) {
		return c.set(v)
	}
	old, err := c.repr.get(c.base.slot(p), c.base.cur.Arena)
	if err != nil {
		return err
	}
	if !c.base.cur.Diverts { // The caller may recover its own panic.
		return c.set(s.reduce(old, v))
	}
	returned := false
	defer reduction.CheckStored(&returned, func() { s.reduce(old, old) })
	v, returned = s.reduce(old, v), true
	return c.set(v)
}

// Get returns the value, the zero T if nothing was added.
func (s *Reducing[T]) Get() (T, error) {
	p, err := s.c.get()
	return *p, err
}

// Lookup returns the value, and false if nothing was added.
func (s *Reducing[T]) Lookup() (T, bool, error) { return s.c.lookup() }

// Clear removes the value.
func (s *Reducing[T]) Clear() error { return s.c.base.remove() }
