package cell

import (
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// maxHeldBack is the number of entries that the part of a separate map holds until Close. An entry that is removed
// soon is thus never stored, and yet the search of the part adds little to each access.
const maxHeldBack = 4

// A BundledMap is a map state in a Bundle. The entries in its part take precedence over the separate ones.
type BundledMap[K comparable] struct {
	part *Part
	c    *Map[K]
}

// BundledMapIn declares a map state and adds it to a bundle. The encoding of K must have a fixed size.
func BundledMapIn[K comparable](r *Registry, b *Bundle, name string, values *anycodec.Type, o Options) BundledMap[K] {
	c := NewMap[K](r, name, values, o)
	if c.key.Size == 0 {
		r.Fail(name, fmt.Errorf("keys of the format %q have no fixed size", c.key.Format.ID))
	}
	m := BundledMap[K]{b.add(c.Field), c}
	m.part.separate = m.separate
	return m
}

// Field returns the field of the map.
func (m BundledMap[K]) Field() *entry.Field { return m.c.Field }

// Lookup reads the value of k into the zero value *v.
func (m BundledMap[K]) Lookup(k K, v erased.Ref) (found bool, err error) {
	if m.part.count == 0 { // This saves a separate map the second encoding of k.
		return m.c.Lookup(k, v)
	}
	key, err := m.c.key.Bytes(k)
	if err != nil {
		return false, err
	}
	from, _, value := m.find(key)
	if from < 0 {
		return m.c.Lookup(k, v)
	}
	err = m.c.DecodeCanonical(value, m.c.Cursor.Arena, v)
	return err == nil, err
}

// Store sets the value of k to *v.
func (m BundledMap[K]) Store(k K, v erased.Ref) error {
	value, err := m.c.canonical(v)
	if err != nil {
		return err
	}
	return m.StoreEncoded(k, value)
}

// StoreEncoded is Store for a value in the format of the field.
func (m BundledMap[K]) StoreEncoded(k K, value []byte) error {
	key, err := m.c.key.Bytes(k)
	if err != nil {
		return err
	}
	part := m.part
	if from, to, old := m.find(key); from >= 0 {
		if len(old) == len(value) {
			copy(m.edit()[to-len(old):], value)
			return nil
		}
		m.cut(from, to)
	}
	isFull := len(part.elements)+len(value) > maxBundled || part.count >= maxHeldBack && part.IsSeparate()
	if isFull { // The older entries go first, so that the order of the entries is kept.
		p := m.c.Cursor.P
		if err := m.separate(p); err != nil {
			return err
		}
		part.Set(0, part.buffer[:0])
		return m.storeSeparate(p, key, value)
	}
	part.buffer = snapshot.AppendItem(append(m.edit(), key...), m.c.Field.ItemSize, value)
	part.Set(part.count+1, part.buffer)
	return nil
}

// Remove removes k, if it is there.
func (m BundledMap[K]) Remove(k K) error {
	if m.part.count == 0 {
		return m.c.Remove(k)
	}
	key, err := m.c.key.Bytes(k)
	if err != nil {
		return err
	}
	if from, to, _ := m.find(key); from >= 0 {
		m.cut(from, to)
	}
	return m.c.Remove(k)
}

// Clear removes all entries.
func (m BundledMap[K]) Clear() {
	m.part.Set(0, m.part.buffer[:0])
	if p := m.c.Cursor.P; m.c.Field.Has(p) {
		m.c.clear(p, m.c.Cursor.Arena)
	} else {
		m.c.ClearOnDisk(p)
	}
}

// find returns the offsets of the entry of a key in the part, and its value. from is -1 if the part has no such entry.
func (m BundledMap[K]) find(key []byte) (from, to int, value []byte) {
	elements := m.part.elements
	for ; from < len(elements); from = to {
		value, to = m.valueAt(from)
		// The first byte tells most keys apart, without the call that a comparison of slices needs.
		if elements[from] == key[0] && string(elements[from:from+len(key)]) == string(key) {
			return from, to, value
		}
	}
	return -1, -1, nil
}

// valueAt returns the value of the entry at an offset of the part, and the offset of the next entry.
func (m BundledMap[K]) valueAt(from int) (value []byte, to int) {
	elements := m.part.elements
	value, rest, _ := snapshot.Item(elements[from+m.c.key.Size:], m.c.Field.ItemSize) // The part is well formed.
	return value, len(elements) - len(rest)
}

// edit returns the elements of the part for a change. A snapshot may be reading those in the block.
func (m BundledMap[K]) edit() []byte {
	part := m.part
	if !part.changed {
		part.buffer = append(part.buffer[:0], part.elements...)
		part.Set(part.count, part.buffer)
	}
	return part.elements
}

// cut removes the entry between two offsets of the part. The last entry takes its place as in a separate map, so both
// forms list their entries alike.
func (m BundledMap[K]) cut(from, to int) {
	elements, last := m.edit(), from
	for next := to; next < len(elements); _, next = m.valueAt(next) {
		last = next
	}
	if last == from {
		m.part.Set(m.part.count-1, elements[:from])
		return
	}
	m.part.Set(m.part.count-1, slices.Replace(elements[:last], from, to, elements[last:]...))
}

// separate implements Part.separate.
func (m BundledMap[K]) separate(p entry.Ptr) error {
	elements := m.part.elements
	for from := 0; from < len(elements); {
		value, to := m.valueAt(from)
		if err := m.storeSeparate(p, elements[from:from+m.c.key.Size], value); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// storeSeparate is Map.Store for an encoded key and value.
func (m BundledMap[K]) storeSeparate(p entry.Ptr, key, value []byte) error {
	c := m.c
	if c.Field.Spilled(p) > 0 {
		c.disk.put(p, key, value)
		return nil
	}
	s, a, lookup := c.Slot(p), c.Cursor.Arena, c.key.lookupKey(&c.Maps, key)
	i, e := -1, unsafe.Pointer(nil)
	if c.Field.Has(p) {
		i, e = c.Maps.Find(s, a, lookup)
	} else {
		*s = hashmap.Slot{}
	}
	if i < 0 {
		e = c.Maps.Insert(s, a, lookup, len(value))
		*entry.Bits(p) |= c.Field.Bit
	} else {
		if !s.Writable(a) {
			e = c.Maps.Own(s, a, i, e)
		}
		c.Place.drop(unsafe.Add(e, c.Maps.ValueOffset), a)
	}
	if err := c.Place.load(value, unsafe.Add(e, c.Maps.ValueOffset), a); err != nil {
		return err
	}
	c.Field.Grown(p)
	return nil
}
