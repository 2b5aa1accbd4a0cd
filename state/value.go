package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
)

// Value is a handle on one value per key.
type Value[T any] struct {
	// direct points to the address of the current entry if the field holds the value in its Go
	// memory layout. Otherwise it points to nil.
	direct *entry.Ptr
	f      *entry.Field
	c      *single[T]
}

// ValueIn declares a value state.
//
//go:noinline
func ValueIn[T any](r *Registry, name string, opts ...Option) Value[T] {
	c := cell.NewSingle(r.core(), name, entry.Value, anycodec.TypeOf[T](), collect(opts))
	s := &single[T]{cell: c}
	s.get = func() (*T, error) {
		s.decoded = *new(T)
		_, err := c.Lookup(erased.RefTo(&s.decoded))
		return &s.decoded, err
	}
	s.set = func(v T) error { return c.Store(erased.Borrow(erased.RefTo(&v))) }
	return Value[T]{c.DirectEntry(), c.Field, s}
}

// Get returns the value, the zero T if there is none.
func (v *Value[T]) Get() (T, error) {
	p, err := v.getOr(v.c.get)
	return *p, err
}

// getOr and setOr take the general path as a parameter, because the compiler assigns a low inlining
// cost to calling a parameter. Get and Set are then just small enough to be inlined into the caller;
// check that with -gcflags=-m after a change.
func (v *Value[T]) getOr(general func() (*T, error)) (*T, error) {
	if p := *v.direct; p != nil && *(*uint32)(unsafe.Add(unsafe.Pointer(p), entry.BitsOffset))&v.f.Bit != 0 {
		return (*T)(unsafe.Add(unsafe.Pointer(p), v.f.Off)), nil
	}
	return general()
}

// Lookup returns the value, and false if there is none.
func (v *Value[T]) Lookup() (value T, ok bool, err error) {
	if p := *v.direct; p != nil && v.f.Has(p) {
		return *(*T)(v.f.At(p)), true, nil
	}
	ok, err = v.c.cell.Lookup(erased.Borrow(erased.RefTo(&value)))
	return value, ok, err
}

// Set sets the value.
func (v *Value[T]) Set(value T) error { return v.setOr(value, v.c.set) }

func (v *Value[T]) setOr(value T, general func(T) error) error {
	if p := *v.direct; p != nil {
		*(*T)(unsafe.Add(unsafe.Pointer(p), v.f.Off)) = value
		*(*uint32)(unsafe.Add(unsafe.Pointer(p), entry.BitsOffset)) |= v.f.Bit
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
	p := erased.As[T](handle.c.cell.TakeSpare())
	*p = value
	err = change(p)
	value, *p, handle.c.cell.Spare = *p, *new(T), erased.RefTo(p)
	if err != nil {
		return err
	}
	return handle.Set(value)
}

// Clear removes the value.
func (v *Value[T]) Clear() error { return v.c.cell.Remove() }

// single is what the copies of a Value share.
type single[T any] struct {
	// The compiler would instantiate a method for each instantiation of the type, so get and set are
	// closures. get returns the address of the value, which is valid until the next call.
	get func() (*T, error)
	set func(T) error
	// decoded is the result of the last get. A struct that is returned by value is copied once per inlined
	// call, and each copy stalls the processor.
	decoded T
	cell    *cell.Single
}
