package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// Value is a handle on one value per key.
type Value[T any] struct {
	// direct points to the address of the current entry if the field holds the value in its Go
	// memory layout. Otherwise it points to nil.
	direct *unsafe.Pointer
	f      *entry.Field
	c      *single[T]
}

// ValueIn declares a value state.
func ValueIn[T any](r *Registry, name string, opts ...Option) Value[T] {
	c := newSingle[T](r, name, entry.Value, collect(opts))
	c.getFunc, c.setFunc = c.get, c.set
	return Value[T]{c.base.directEntry(), c.base.f, c}
}

// Get returns the value, the zero T if there is none.
func (v *Value[T]) Get() (T, error) {
	p, err := v.getOr(v.c.getFunc)
	return *p, err
}

// getOr and setOr take the general path as a parameter, because the compiler assigns a low inlining
// cost to calling a parameter. Get and Set are then just small enough to be inlined into the caller;
// check that with -gcflags=-m after a change.
func (v *Value[T]) getOr(general func() (*T, error)) (*T, error) {
	if p := *v.direct; p != nil && *(*uint32)(unsafe.Add(p, entry.BitsOffset))&v.f.Bit != 0 {
		return (*T)(unsafe.Add(p, v.f.Off)), nil
	}
	return general()
}

// Lookup returns the value, and false if there is none.
func (v *Value[T]) Lookup() (T, bool, error) {
	if p := *v.direct; p != nil && v.f.Has(p) {
		return *(*T)(v.f.At(p)), true, nil
	}
	return v.c.lookup()
}

// Set sets the value.
func (v *Value[T]) Set(value T) error { return v.setOr(value, v.c.setFunc) }

func (v *Value[T]) setOr(value T, general func(T) error) error {
	if p := *v.direct; p != nil {
		*(*T)(unsafe.Add(p, v.f.Off)) = value
		*(*uint32)(unsafe.Add(p, entry.BitsOffset)) |= v.f.Bit
		return nil
	}
	return general(value)
}

// Update calls change with the value, the zero T if there is none, and stores the changed value. It
// has the effects of Get followed by Set, also on a time to live. If change returns an error, Update
// stores nothing and returns that error.
//
// change works on a copy, so it may use any state. Until Update returns, this state has its old
// value, and Update overwrites what change writes to it. change may keep *value and everything that
// it refers to, but not the pointer itself, which the next call reuses.
func (v *Value[T]) Update(change func(value *T) error) error {
	value, err := v.Get()
	if err != nil {
		return err
	}
	handle := *v // change may assign another state to *v.
	p := handle.c.repr.borrow(value)
	err = change(p)
	if value = handle.c.repr.giveBack(p); err != nil {
		return err
	}
	return handle.Set(value)
}

// Clear removes the value.
func (v *Value[T]) Clear() error { return v.c.base.remove() }

// single is what the copies of a Value or Reducing handle share.
type single[T any] struct {
	base singleCell
	repr representation[T]
	// getFunc and setFunc are the methods get and set, for Value.
	getFunc func() (*T, error)
	setFunc func(T) error
	// decoded is the result of the last get. A struct that is returned by value is copied once per inlined
	// call, and each copy stalls the processor.
	decoded T
}

func newSingle[T any](r *Registry, name string, kind entry.Kind, o options) *single[T] {
	c := &single[T]{base: singleCell{cell: r.cell(o)}}
	c.base.f = &entry.Field{Name: name, Kind: kind, TTL: o.ttl.on()}
	r.declare(c.base.f, o, func() (err error) {
		if c.repr, err = representationOf[T](o); err == nil {
			c.base.adopt(c.repr.place, &c.repr)
			serveSingle(c.base.f, &c.repr, func(v *T) (T, bool) { return *v, true })
		}
		return err
	})
	return c
}

// get returns the address of the value, which is valid until the next call.
func (c *single[T]) get() (_ *T, err error) {
	c.decoded = *new(T)
	if c.repr.decoder == nil || !c.base.decodeCurrent(c.repr.decoder, unsafe.Pointer(&c.decoded)) {
		c.decoded, _, err = c.lookup()
	}
	return &c.decoded, err
}

func (c *single[T]) lookup() (v T, ok bool, err error) {
	p := c.base.cur.P
	if p == nil {
		return v, false, ErrNoKey
	}
	if !c.base.f.Has(p) {
		return v, false, nil
	}
	if c.base.ttl.on() {
		return c.lookupTimed(p)
	}
	v, err = c.repr.get(c.base.slot(p), c.base.cur.Arena)
	return v, err == nil, err
}

func (c *single[T]) lookupTimed(p unsafe.Pointer) (v T, ok bool, err error) {
	a, at := c.base.cur.Arena, timeAt(c.base.f.At(p))
	if c.base.ttl.visible(*at, c.base.cur.Now) {
		if v, err = c.repr.get(c.base.slot(p), a); err != nil {
			return v, false, err
		}
		ok = true
	}
	if c.base.ttl.expired(*at, c.base.cur.Now) {
		c.base.clear(p, a)
	} else if c.base.ttl.onRead {
		*at = c.base.cur.Now
	}
	return v, ok, nil
}

func (c *single[T]) set(v T) error {
	p := c.base.cur.P
	if p == nil {
		return ErrNoKey
	}
	if err := c.repr.put(c.base.slot(p), c.base.cur.Arena, c.base.f.Has(p), &v); err != nil {
		return err
	}
	c.base.written(p)
	return nil
}
