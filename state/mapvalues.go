package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/memory"
)

// This file holds the operations of a map that read or write its values.

// lookup reads the value of k into the zero value *v.
func (c *mapCell[K]) lookup(k K, v unsafe.Pointer) (ok bool, err error) {
	p := c.cur.P
	if p == nil {
		return false, ErrNoKey
	}
	i, e, err := c.find(p, k)
	if i < 0 {
		if c.f.Spilled(p) > 0 {
			return c.getSpilled(p, k, v)
		}
		return false, err
	}
	c.lastRead = i + 1
	if c.maps.Timed {
		return c.getTimed(c.slot(p), i, e, v)
	}
	if c.place.class == inline { // This shortcut saves a call.
		c.typ.Set(v, unsafe.Add(e, c.maps.ValueOffset))
		return true, nil
	}
	err = c.get(unsafe.Add(e, c.maps.ValueOffset), c.cur.Arena, v)
	return err == nil, err
}

// store sets the value of k to *v.
func (c *mapCell[K]) store(k K, v unsafe.Pointer) error {
	p := c.cur.P
	if p == nil {
		return ErrNoKey
	}
	i, e, err := c.findAgain(p, k)
	if err != nil {
		return err
	}
	if i < 0 {
		return c.insert(p, k, v)
	}
	s, a := c.slot(p), c.cur.Arena
	if !s.Writable(a) {
		e = c.maps.Own(s, a, i, e)
	}
	if c.place.class == inline {
		c.typ.Set(unsafe.Add(e, c.maps.ValueOffset), v)
	} else if err := c.put(unsafe.Add(e, c.maps.ValueOffset), a, true, v); err != nil {
		return err
	}
	if c.maps.Timed {
		if c.isHidden(*timeAt(e)) {
			c.maps.HideFromWalks(s, i)
		}
		*timeAt(e) = c.cur.Now
	}
	if c.place.class > block {
		c.f.Grown(p)
	}
	return nil
}

// getTimed is lookup for an entry that may have expired.
func (c *mapCell[K]) getTimed(s *hashmap.Slot, i int, e, v unsafe.Pointer) (ok bool, err error) {
	a, at := c.cur.Arena, *timeAt(e)
	if c.ttl.visible(at, c.cur.Now) {
		if err = c.get(unsafe.Add(e, c.maps.ValueOffset), a, v); err != nil {
			return false, err
		}
		ok = true
	}
	c.read(s, i, e)
	return ok, nil
}

// insert adds a key that has no value yet. On an error the map is unchanged.
func (c *mapCell[K]) insert(p unsafe.Pointer, k K, v unsafe.Pointer) (err error) {
	if c.f.Spilled(p) > 0 {
		return c.putSpilled(p, k, v)
	}
	var b []byte
	if c.place.class > block {
		if b, err = c.bytes(v); err != nil {
			return err
		}
	}
	key, err := c.key.key(&c.maps, k)
	if err != nil {
		return err
	}
	s, a := c.slot(p), c.cur.Arena
	if !c.f.Has(p) {
		*s = hashmap.Slot{}
	}
	e := c.maps.Insert(s, a, key)
	*entry.Bits(p) |= c.f.Bit
	if c.maps.Timed {
		*timeAt(e) = c.cur.Now
	}
	at := unsafe.Add(e, c.maps.ValueOffset)
	if c.place.class > block {
		memory.ByteStringAt(at).Init(a, b, len(b))
	} else {
		err = c.put(at, a, false, v)
	}
	c.f.Grown(p)
	return err
}

// each calls yield for the entries of the current map in key order. A non-nil from is the lowest key to
// visit. It reads each value into *v, which must be zero at the start and after each call of yield.
func (c *mapCell[K]) each(from *K, v unsafe.Pointer, yield func(K) bool) {
	p := c.cur.P
	c.err = nil
	if p == nil {
		c.err = ErrNoKey
		return
	}
	var first []byte
	if from != nil {
		first, c.err = c.key.bytes(*from)
		if c.err != nil {
			return
		}
	}
	if c.f.Spilled(p) > 0 {
		c.eachSpilled(p, first, v, yield)
		return
	}
	if c.f.Has(p) && c.maps.Timed && !c.ttl.lenient && !c.maps.KeepsOrder(c.slot(p)) {
		c.dropExpired(p)
	}
	if !c.f.Has(p) {
		return
	}
	w := c.maps.StartWalk(c.slot(p))
	defer w.End()
	c.maps.Plan(w, first)
	for c.cur.P == p && c.f.Has(p) {
		i, more := c.maps.Step(w)
		if !more {
			return
		}
		k, ok, err := c.visit(p, i, v)
		if err != nil {
			c.err = err
			return
		}
		if ok && !yield(k) {
			return
		}
	}
}

// visit reads the i-th entry.
func (c *mapCell[K]) visit(p unsafe.Pointer, i int, v unsafe.Pointer) (k K, ok bool, err error) {
	s, a, t := c.slot(p), c.cur.Arena, &c.maps
	e := t.At(s, a, i)
	if !t.Timed || c.ttl.visible(*timeAt(e), c.cur.Now) {
		if k, err = c.key.get(unsafe.Add(e, t.KeyOffset), t, a); err != nil {
			return k, false, err
		}
		if err = c.get(unsafe.Add(e, t.ValueOffset), a, v); err != nil {
			return k, false, err
		}
		ok = true
	}
	if t.Timed {
		c.read(s, i, e)
	}
	return k, ok, nil
}
