// Package anystate declares keyed states without the type of their values as a type parameter. They are
// stored exactly as the typed states of package state are, which implements them.
//
// No function keeps the address of a key or a value. A function that reads needs a zero value to read into.
package anystate

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
)

// Value is a state.Value.
type Value interface {
	// Has reports whether the current key has a value. The state must have no time to live.
	Has() bool
	Lookup(v unsafe.Pointer) (found bool, err error)
	Set(v unsafe.Pointer) error
	Clear() error
}

// Map is a state.Map.
type Map struct {
	// Values is set by the caller of MapOption, and the other fields by the declaration.
	Values *anycodec.Type

	Get    func(key, v unsafe.Pointer) (found bool, err error)
	Put    func(key, v unsafe.Pointer) error
	Remove func(key unsafe.Pointer) error
	Len    func() int
	// Each reads the entries into *key and *v, in order, until yield returns false. yield must zero *v. from is
	// nil, or the encoding of the lowest key to visit.
	Each func(from []byte, key, v unsafe.Pointer, yield func() bool) error
	// Encode returns the bytes by which entry.Collection.Order sorts a key. They are valid until the next use
	// of the map.
	Encode func(key unsafe.Pointer) ([]byte, error)
}

// Declarer is the part of package state that has no public name.
type Declarer interface {
	// ValueIn is state.ValueIn for a *state.Registry and a []state.Option.
	ValueIn(registry any, name string, values *anycodec.Type, opts any) Value
	// MapOption returns a state.Option. With it, state.MapIn ignores its type of values, and completes m.
	MapOption(m *Map) any
}

// Handle is embedded in state.Registry.
type Handle[D Declarer] struct{}

func (*Handle[D]) declarer() Declarer { return *new(D) }

// Of returns the Declarer of a *state.Registry.
func Of(registry interface{ declarer() Declarer }) Declarer { return registry.declarer() }
