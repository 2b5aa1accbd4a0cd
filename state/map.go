package state

import (
	"iter"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
)

// Map is a handle on one map per key. A map that was never written is empty, and an empty map takes
// no storage. With the lsm backend, a map can be larger than memory.
//
// Map keys are compared by their canonical encoding: all NaN values are one key, and so are -0 and
// +0. Times are compared as instants, and are returned in UTC.
type Map[K comparable, V any] struct{ c *cell.Map[K] }

// MapIn declares a map state.
func MapIn[K comparable, V any](r *Registry, name string, opts ...Option) Map[K, V] {
	return Map[K, V]{cell.NewMap[K](r.core(), name, anycodec.TypeOf[V](), collect(opts))}
}

// Get returns the value of k, and false if there is none.
func (m *Map[K, V]) Get(k K) (v V, ok bool, err error) {
	c := m.c
	if p := c.Cursor.P; p != nil && c.Direct && c.Field.Has(p) {
		i, e, err := c.Find(p, k)
		if i >= 0 {
			c.LastRead = i + 1
			return *(*V)(unsafe.Add(e, c.Maps.ValueOffset)), true, nil
		}
		if c.Field.Spilled(p) == 0 {
			return v, false, err
		}
	}
	ok, err = c.Lookup(k, erased.Borrow(erased.RefTo(&v)))
	return v, ok, err
}

// Contains reports whether k has a value.
func (m *Map[K, V]) Contains(k K) (bool, error) { return m.c.Contains(k) }

// Put sets the value of k.
func (m *Map[K, V]) Put(k K, v V) error {
	c := m.c
	p := c.Cursor.P
	if p == nil || !c.Direct {
		return c.Store(k, erased.Borrow(erased.RefTo(&v)))
	}
	i, e, err := c.FindAgain(p, k)
	if err != nil {
		return err
	}
	if i < 0 {
		return c.Insert(p, k, erased.Borrow(erased.RefTo(&v)))
	}
	if s, a := c.Slot(p), c.Cursor.Arena; !s.Writable(a) {
		e = c.Maps.Own(s, a, i, e)
	}
	*(*V)(unsafe.Add(e, c.Maps.ValueOffset)) = v
	return nil
}

// Update calls change with the value of k, or with the zero V and false if there is none, and stores
// the changed value. It has the effects of Get followed by Put, also on a time to live. If change
// returns an error, Update stores nothing and returns that error.
//
// change works on a copy, so it may use any state, including this map. Until Update returns, k has
// its old value, and Update overwrites what change writes to k. change may keep *v and everything
// that it refers to, but not the pointer itself, which the next call reuses.
func (m *Map[K, V]) Update(k K, change func(v *V, found bool) error) error {
	v, found, err := m.Get(k)
	if err != nil {
		return err
	}
	handle := *m // change may assign another state to *m.
	p := erased.As[V](handle.c.TakeSpare())
	*p = v
	err = change(p, found)
	v, *p, handle.c.Spare = *p, *new(V), erased.RefTo(p)
	if err != nil {
		return err
	}
	return handle.Put(k, v)
}

// PutAll puts all entries of a map. On an error some may have been put.
func (m *Map[K, V]) PutAll(entries map[K]V) error {
	if len(entries) == 0 {
		_, err := m.c.Current()
		return err
	}
	for k, v := range entries {
		if err := m.Put(k, v); err != nil {
			return err
		}
	}
	return nil
}

// Remove removes k; it is no error if k has no value.
func (m *Map[K, V]) Remove(k K) error { return m.c.Remove(k) }

// Clear removes all entries.
func (m *Map[K, V]) Clear() error {
	p, err := m.c.Current()
	if err == nil && m.c.Field.Has(p) {
		m.c.Field.Clear(p, m.c.Cursor.Arena)
	} else if err == nil {
		m.c.ClearOnDisk(p)
	}
	return err
}

// Len returns the number of entries. With a TTL it takes time linear in that number.
func (m *Map[K, V]) Len() (int, error) {
	p, err := m.c.Current()
	if err != nil {
		return 0, err
	}
	return m.c.Len(p), nil
}

// IsEmpty reports whether there is no entry.
func (m *Map[K, V]) IsEmpty() (bool, error) {
	p, err := m.c.Current()
	return err != nil || m.c.IsEmpty(p), err
}

// All iterates over the entries in the natural order of their keys. Numbers are ordered by value
// with NaN first, false comes before true, strings and byte arrays are ordered by their bytes, and
// arrays and structs element by element. Keys with a KeyCodec, and enumerations that are stored by
// name, are ordered by their encoded bytes.
//
// The map may be modified during the iteration. Each entry that exists at the start is visited
// once, with its value at the time of the visit. An entry that is removed before its turn is
// skipped, even if it is put again, and a new entry is not visited. Clear ends the iteration. Check
// Err afterwards. The iteration must end before the call for the current record or timer returns.
//
// The first iteration sorts the keys. A large map then keeps their order, so an iteration that stops
// early takes logarithmic time.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { eachEntry(m.c, nil, yield) }
}

// From iterates, as All does, over the entries whose key is k or comes after it.
func (m *Map[K, V]) From(k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { eachEntry(m.c, &k, yield) }
}

// Keys iterates over the keys, as All does.
func (m *Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) { eachEntry(m.c, nil, func(k K, _ V) bool { return yield(k) }) }
}

// Values iterates over the values, as All does.
func (m *Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) { eachEntry(m.c, nil, func(_ K, v V) bool { return yield(v) }) }
}

// Err returns the error that ended the last iteration early, or nil. It is ErrNoKey or a codec
// error.
func (m *Map[K, V]) Err() error { return m.c.Err }

// eachEntry calls yield for the entries of the current map in key order. A non-nil from is the lowest
// key to visit.
func eachEntry[K comparable, V any](c *cell.Map[K], from *K, yield func(K, V) bool) {
	var v V
	c.Each(from, erased.Borrow(erased.RefTo(&v)), func(k K) bool {
		value := v
		v = *new(V)
		return yield(k, value)
	})
}
