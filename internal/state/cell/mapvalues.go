package cell

import (
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/memory"
)

// This file holds the operations of a map that read or write its values.

// Lookup reads the value of k into the zero value *v.
func (c *Map[K]) Lookup(k K, v erased.Ref) (ok bool, err error) {
	p := c.Cursor.P
	if p == nil {
		return false, ErrNoKey
	}
	i, e, err := c.Find(p, k)
	if i < 0 {
		if c.Field.Spilled(p) > 0 {
			return c.getSpilled(p, k, v)
		}
		return false, err
	}
	c.LastRead = i + 1
	if c.Maps.Timed {
		return c.getTimed(c.Slot(p), i, e, v)
	}
	if c.Place.Class == Inline { // This shortcut saves a call.
		c.Type.Set(v, c.valueAt(unsafe.Add(e, c.Maps.ValueOffset)))
		return true, nil
	}
	err = c.Get(unsafe.Add(e, c.Maps.ValueOffset), c.Cursor.Arena, v)
	return err == nil, err
}

// Store sets the value of k to *v.
func (c *Map[K]) Store(k K, v erased.Ref) error {
	p := c.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	i, e, err := c.FindAgain(p, k)
	if err != nil {
		return err
	}
	if i < 0 {
		return c.Insert(p, k, v)
	}
	s, a := c.Slot(p), c.Cursor.Arena
	if !s.Writable(a) {
		e = c.Maps.Own(s, a, i, e)
	}
	if c.Place.Class == Inline {
		c.Type.Set(c.valueAt(unsafe.Add(e, c.Maps.ValueOffset)), v)
	} else if err := c.put(unsafe.Add(e, c.Maps.ValueOffset), c.Maps.Width(s), a, true, v); err != nil {
		return err
	}
	if c.Maps.Timed {
		if c.IsHidden(*TimeAt(e)) {
			c.Maps.HideFromWalks(s, i)
		}
		*TimeAt(e) = c.TTL.Renewed(*TimeAt(e))
	}
	if c.Place.Class > Block {
		c.Field.Grown(p)
	}
	return nil
}

// getTimed is Lookup for an entry that may have expired.
func (c *Map[K]) getTimed(s *hashmap.Slot, i int, e unsafe.Pointer, v erased.Ref) (ok bool, err error) {
	a, at := c.Cursor.Arena, *TimeAt(e)
	if c.TTL.Visible(at, c.Cursor.Now) {
		if err = c.Get(unsafe.Add(e, c.Maps.ValueOffset), a, v); err != nil {
			return false, err
		}
		ok = true
	}
	c.read(s, i, e)
	return ok, nil
}

// Insert adds a key that has no value yet. On an error the map is unchanged.
func (c *Map[K]) Insert(p entry.Ptr, k K, v erased.Ref) (err error) {
	if c.Field.Spilled(p) > 0 {
		return c.putSpilled(p, k, v)
	}
	var b []byte
	if c.Place.Class > Block {
		if b, err = c.Bytes(v); err != nil {
			return err
		}
	}
	key, err := c.key.key(&c.Maps, k)
	if err != nil {
		return err
	}
	s, a := c.Slot(p), c.Cursor.Arena
	if !c.Field.Has(p) {
		*s = hashmap.Slot{}
	}
	e := c.Maps.Insert(s, a, key, len(b))
	*entry.Bits(p) |= c.Field.Bit
	if c.Maps.Timed {
		*TimeAt(e) = c.TTL.Created(c.Cursor)
	}
	at := unsafe.Add(e, c.Maps.ValueOffset)
	if c.Place.Class > Block {
		memory.ByteStringAt(at).Init(a, b, c.Maps.Width(s))
	} else {
		err = c.put(at, c.Place.slot, a, false, v)
	}
	c.Field.Grown(p)
	return err
}

// Each calls yield for the entries of the current map in key order. A non-nil from is the lowest key to
// visit. It reads each value into *v, which must be zero at the start and after each call of yield.
func (c *Map[K]) Each(from *K, v erased.Ref, yield func(K) bool) {
	p := c.Cursor.P
	c.Err = nil
	if p == nil {
		c.Err = ErrNoKey
		return
	}
	var first []byte
	if from != nil {
		first, c.Err = c.key.Bytes(*from)
		if c.Err != nil {
			return
		}
	}
	if c.Field.Spilled(p) > 0 {
		c.eachSpilled(p, first, v, yield)
		return
	}
	if c.Field.Has(p) && c.Maps.Timed && !c.TTL.Lenient && !c.Maps.KeepsOrder(c.Slot(p)) {
		c.dropExpired(p)
	}
	if !c.Field.Has(p) {
		return
	}
	w := c.Maps.StartWalk(c.Slot(p))
	defer w.End()
	c.Maps.Plan(w, first)
	for c.Cursor.P == p && c.Field.Has(p) {
		i, more := c.Maps.Step(w)
		if !more {
			return
		}
		k, ok, err := c.visit(p, i, v)
		if err != nil {
			c.Err = err
			return
		}
		if ok && !yield(k) {
			return
		}
	}
}

// visit reads the i-th entry.
func (c *Map[K]) visit(p entry.Ptr, i int, v erased.Ref) (k K, ok bool, err error) {
	s, a, t := c.Slot(p), c.Cursor.Arena, &c.Maps
	e := t.At(s, a, i)
	if !t.Timed || c.TTL.Visible(*TimeAt(e), c.Cursor.Now) {
		if k, err = c.key.get(unsafe.Add(e, t.KeyOffset), t, a); err != nil {
			return k, false, err
		}
		if err = c.Get(unsafe.Add(e, t.ValueOffset), a, v); err != nil {
			return k, false, err
		}
		ok = true
	}
	if t.Timed {
		c.read(s, i, e)
	}
	return k, ok, nil
}
