package cell

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
)

// This file holds the handles of operators that know the type of their values only at run time. Their states are
// stored exactly as those of package state are.

// UntypedValue is a state.Value without its type parameter.
type UntypedValue struct{ c *Single }

// ValueIn declares a value state.
func ValueIn(r *Registry, name string, values *anycodec.Type, o Options) UntypedValue {
	return UntypedValue{NewSingle(r, name, entry.Value, values, o)}
}

// Has reports whether the current key has a value. The state must have no time to live.
func (v UntypedValue) Has() bool { return v.c.Field.Has(v.c.Cursor.P) }

// Lookup reads the value into the zero value *p, and reports whether there is one.
func (v UntypedValue) Lookup(p erased.Ref) (bool, error) { return v.c.Lookup(p) }

// HasBytesOf reports whether the value is interned and has the encoding of *p. Unlike Lookup, it allocates nothing.
func (v UntypedValue) HasBytesOf(p erased.Ref) bool {
	c := v.c
	if c.Place.interner == nil || !v.Has() {
		return false
	}
	b, err := c.Bytes(p)
	return err == nil && string(b) == string(c.Place.stored(c.Slot(c.Cursor.P), c.Cursor.Arena.View()))
}

// Set stores *p.
func (v UntypedValue) Set(p erased.Ref) error { return v.c.Store(p) }

// Clear removes the value.
func (v UntypedValue) Clear() error { return v.c.Remove() }

// Disown removes the value without freeing its block, which then belongs to the caller.
func (v UntypedValue) Disown() { *entry.Bits(v.c.Cursor.P) &^= v.c.Field.Bit }

// BlockEncoder returns a function that appends the snapshot encoding of the block of a value, or nil if the block has
// that encoding. It applies only to a value that was restored, or set while its key had none, because any other may be
// packed. The function is safe for concurrent use.
func (v UntypedValue) BlockEncoder() func(dst, block []byte) []byte {
	layout := v.c.Place.layout
	if layout == nil {
		return nil
	}
	return func(dst, block []byte) []byte { return layout.AppendRaw(dst, Start(block)) }
}

// UntypedMap is a state.Map without its type parameters.
type UntypedMap struct {
	Values *anycodec.Type

	Get    func(key, v erased.Ref) (found bool, err error)
	Put    func(key, v erased.Ref) error
	Remove func(key erased.Ref) error
	Len    func() int
	// Each reads the entries into *key and *v, in order, until yield returns false. yield must zero *v. from is
	// nil, or the encoding of the lowest key to visit.
	Each func(from []byte, key, v erased.Ref, yield func() bool) error
	// Encode returns the bytes by which entry.Collection.Order sorts a key. They are valid until the next use
	// of the map.
	Encode func(key erased.Ref) ([]byte, error)
}

// MapIn declares a map state with keys of the type K.
//
//go:noinline
func MapIn[K comparable](r *Registry, name string, values *anycodec.Type, o Options) UntypedMap {
	c := NewMap[K](r, name, values, o)
	m := UntypedMap{Values: values}
	m.Get = func(key, v erased.Ref) (bool, error) { return c.Lookup(*erased.As[K](key), v) }
	m.Put = func(key, v erased.Ref) error { return c.Store(*erased.As[K](key), v) }
	m.Remove = func(key erased.Ref) error { return c.Remove(*erased.As[K](key)) }
	m.Len = func() int { return c.Len(c.Cursor.P) }
	m.Encode = func(key erased.Ref) ([]byte, error) { return c.key.Bytes(*erased.As[K](key)) }
	m.Each = func(from []byte, key, v erased.Ref, yield func() bool) error {
		var first *K
		if from != nil {
			k, err := c.key.Decode(from)
			if err != nil {
				return err
			}
			first = &k
		}
		c.Each(first, v, func(k K) bool {
			*erased.As[K](key) = k
			return yield()
		})
		return c.Err
	}
	return m
}
