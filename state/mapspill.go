package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// diskMap implements the maps that have spilled, with encoded keys and values. Each entry is a row, and the
// field in memory is absent. A map returns to memory only by becoming empty.
type diskMap struct {
	*cell
	position []byte
}

// find returns the row of a key.
func (d *diskMap) find(p unsafe.Pointer, key []byte) (entry.Row, bool) {
	d.position = d.f.Collection.Order.AppendSortable(d.position[:0], key)
	return d.f.Spill.Get(p, d.position)
}

func (d *diskMap) entryOf(r entry.Row) snapshot.Element {
	_, elements := snapshot.OpenPiece(r.Piece)
	e, _ := d.f.Spill.Cut(elements)
	return e
}

// read returns the entry of a row and applies the TTL effects of reading it.
func (d *diskMap) read(p unsafe.Pointer, r entry.Row) (e snapshot.Element, visible bool) {
	e = d.entryOf(r)
	if d.expiredAt(e.Accessed, d.cur.Now) {
		d.f.Spill.Replace(p, r, nil)
	} else if d.ttl.on() && d.ttl.onRead && e.Accessed != d.cur.Now {
		e.Accessed = d.cur.Now
		d.f.Spill.Replace(p, r, d.f.Spill.Single(e))
	}
	return e, !d.isHidden(e.Accessed)
}

// get returns the value of a key, which is valid until the next access.
func (d *diskMap) get(p unsafe.Pointer, key []byte) (value []byte, ok bool) {
	r, ok := d.find(p, key)
	if !ok {
		return nil, false
	}
	e, ok := d.read(p, r)
	return e.Value, ok
}

func (d *diskMap) put(p unsafe.Pointer, key, value []byte) {
	rows := d.f.Spill
	piece := rows.Single(snapshot.Element{Accessed: d.cur.Now, Key: key, Value: value})
	r, found := d.find(p, key)
	if found && !d.isHidden(d.entryOf(r).Accessed) {
		rows.Replace(p, r, piece)
		return
	}
	if found { // For an iteration, the entry is new.
		rows.Replace(p, r, nil)
	}
	rows.Add(p, piece)
}

func (d *diskMap) remove(p unsafe.Pointer, key []byte) {
	if r, ok := d.find(p, key); ok {
		d.f.Spill.Replace(p, r, nil)
	}
}

// isEmpty removes expired entries until it finds a visible entry.
func (d *diskMap) isEmpty(p unsafe.Pointer) bool {
	if d.ttl.on() && d.f.Spilled(p) > 0 {
		for rows := d.f.Spill.Rows(p, nil, nil); rows.Next() && d.isHidden(d.entryOf(rows.Row()).Accessed); {
			d.f.Spill.Replace(p, rows.Row(), nil)
		}
	}
	return d.f.Spilled(p) == 0
}

// each calls yield for the visible entries in key order. A non-nil from is the lowest key to visit.
func (d *diskMap) each(p unsafe.Pointer, from []byte, yield func(key, value []byte) bool) {
	if from != nil {
		from = d.f.Collection.Order.AppendSortable(nil, from)
	}
	for rows := d.f.Spill.Rows(p, from, nil); d.cur.P == p && rows.Next(); {
		if e, visible := d.read(p, rows.Row()); visible && !yield(e.Key, e.Value) {
			return
		}
	}
}

func (c *mapCell[K]) getSpilled(p unsafe.Pointer, k K, v unsafe.Pointer) (ok bool, err error) {
	b, ok, err := c.findSpilled(p, k)
	if ok {
		err = c.stored(b, c.cur.Arena, v)
	}
	return ok && err == nil, err
}

func (c *mapCell[K]) findSpilled(p unsafe.Pointer, k K) (value []byte, ok bool, err error) {
	key, err := c.key.bytes(k)
	if err == nil {
		value, ok = c.disk.get(p, key)
	}
	return value, ok, err
}

func (c *mapCell[K]) putSpilled(p unsafe.Pointer, k K, v unsafe.Pointer) error {
	value, err := c.canonical(v)
	if err != nil {
		return err
	}
	key, err := c.key.bytes(k)
	if err == nil {
		c.disk.put(p, key, value)
	}
	return err
}

func (c *mapCell[K]) eachSpilled(p unsafe.Pointer, from []byte, v unsafe.Pointer, yield func(K) bool) {
	c.disk.each(p, from, func(key, value []byte) bool {
		k, err := c.key.stored(key, c.cur.Arena)
		if err == nil {
			err = c.stored(value, c.cur.Arena, v)
		}
		if err != nil {
			c.err = err
		}
		return err == nil && yield(k)
	})
}
