package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// This file holds the operations of a map that need the type of its values.

// getTimed is Get for an entry that may have expired.
func (m *Map[K, V]) getTimed(s *slot, i int, e unsafe.Pointer) (v V, ok bool, err error) {
	c := m.c
	a, at := c.cur.Arena, *timeAt(e)
	if c.ttl.visible(at, c.cur.Now) {
		if v, err = m.repr.get(unsafe.Add(e, c.table.val), a); err != nil {
			return v, false, err
		}
		ok = true
	}
	c.read(s, i, e)
	return v, ok, nil
}

// insert adds a key that has no value yet. On an error the map is unchanged.
func (m *Map[K, V]) insert(p unsafe.Pointer, k K, v V) (err error) {
	c := m.c
	if c.f.Spilled(p) > 0 {
		return m.putSpilled(p, k, v)
	}
	var b []byte
	if c.place.class > block {
		if b, err = m.repr.bytes(&v); err != nil {
			return err
		}
	}
	key, err := c.key.key(&c.table, k)
	if err != nil {
		return err
	}
	s, a := c.slot(p), c.cur.Arena
	if !c.f.Has(p) {
		*s = slot{}
	}
	e := c.table.insert(s, a, key)
	*entry.Bits(p) |= c.f.Bit
	if c.table.timed {
		*timeAt(e) = c.cur.Now
	}
	at := unsafe.Add(e, c.table.val)
	if c.place.class > block {
		byteStringAt(at).init(a, b, len(b))
	} else {
		err = m.repr.put(at, a, false, &v)
	}
	c.f.Grown(p)
	return err
}

// each calls yield for the entries of the current map in key order. A non-nil from is the lowest
// key to visit.
func (m *Map[K, V]) each(from *K, yield func(K, V) bool) {
	handle := *m // The loop may assign another state to *m.
	c := handle.c
	p := c.cur.P
	c.err = nil
	if p == nil {
		c.err = ErrNoKey
		return
	}
	var first []byte
	if from != nil {
		if first, c.err = c.key.bytes(*from); c.err != nil {
			return
		}
	}
	if c.f.Spilled(p) > 0 {
		m.eachSpilled(p, first, yield)
		return
	}
	if c.f.Has(p) && c.table.timed && !c.ttl.lenient && c.table.orderOf(c.slot(p)) == nil {
		c.dropExpired(p)
	}
	if !c.f.Has(p) {
		return
	}
	w := c.table.startWalk(c.slot(p))
	defer w.end()
	c.plan(w, first)
	for c.cur.P == p && c.f.Has(p) {
		i, more := c.table.step(w)
		if !more {
			return
		}
		k, v, ok, err := handle.visit(p, i)
		if err != nil {
			c.err = err
			return
		}
		if ok && !yield(k, v) {
			return
		}
	}
}

// visit reads the i-th entry.
func (m *Map[K, V]) visit(p unsafe.Pointer, i int) (k K, v V, ok bool, err error) {
	c := m.c
	s, a, t := c.slot(p), c.cur.Arena, &c.table
	e := t.at(s, a, i)
	if !t.timed || c.ttl.visible(*timeAt(e), c.cur.Now) {
		if k, err = c.key.get(unsafe.Add(e, t.key), t, a); err != nil {
			return k, v, false, err
		}
		if v, err = m.repr.get(unsafe.Add(e, t.val), a); err != nil {
			return k, v, false, err
		}
		ok = true
	}
	if t.timed {
		c.read(s, i, e)
	}
	return k, v, ok, nil
}
