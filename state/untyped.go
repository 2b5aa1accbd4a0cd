package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/anystate"
	"github.com/weirstream/weir/internal/state/entry"
)

// This file implements package anystate.

// untypedStates is an alias, which keeps the embedded field unexported.
type untypedStates = anystate.Handle[declarer] //nolint:unused // See its field.

type declarer struct{}

var _ anystate.Declarer = declarer{}

func (declarer) ValueIn(registry any, name string, values *anycodec.Type, opts any) anystate.Value {
	return untypedValue{newSingle(registry.(*Registry).core(), name, entry.Value, values, collect(opts.([]Option)))}
}

func (declarer) MapOption(m *anystate.Map) any { return Option(func(o *options) { o.untyped = m }) }

type untypedValue struct{ c *singleCell }

func (v untypedValue) Has() bool                             { return v.c.Field.Has(v.c.Cursor.P) }
func (v untypedValue) Lookup(p unsafe.Pointer) (bool, error) { return v.c.Lookup(p) }
func (v untypedValue) Set(p unsafe.Pointer) error            { return v.c.Store(p) }
func (v untypedValue) Clear() error                          { return v.c.Remove() }

// implement sets the functions of m.
//
//go:noinline
func (c *mapCell[K]) implement(m *anystate.Map) {
	m.Get = func(key, v unsafe.Pointer) (bool, error) { return c.Lookup(*(*K)(key), v) }
	m.Put = func(key, v unsafe.Pointer) error { return c.Store(*(*K)(key), v) }
	m.Remove = func(key unsafe.Pointer) error { return c.Remove(*(*K)(key)) }
	m.Len = func() int { return c.Len(c.Cursor.P) }
	m.Encode = func(key unsafe.Pointer) ([]byte, error) { return c.key.Bytes(*(*K)(key)) }
	m.Each = func(from []byte, key, v unsafe.Pointer, yield func() bool) error {
		var first *K
		if from != nil {
			k, err := c.key.Decode(from)
			if err != nil {
				return err
			}
			first = &k
		}
		c.Each(first, v, func(k K) bool {
			*(*K)(key) = k
			return yield()
		})
		return c.Err
	}
}
