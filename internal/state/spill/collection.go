package spill

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	// rowBytes is the size at which a row with several elements ends.
	rowBytes = 16 << 10
	// Clear uses a range deletion for more than manyRows rows. Each range deletion slows down the reads
	// until its memtable is flushed.
	manyRows = 1 << 10
)

// collection is the entry.Spill of one field.
type collection struct {
	store *Store
	field *entry.Field
	state snapshot.State
	// index is that of the field among all fields, and slot is that among the collections.
	index, slot int
	// writes counts the written and the deleted rows. written is the position of the last of them.
	writes  uint64
	written []byte
	// found is the result of the last lookup. A Put of a map usually follows a Get of the same key.
	found lookup
	// spare is the buffer of the last iteration.
	spare page

	pieces                  snapshot.PieceWriter
	position, piece, single []byte
}

// lookup is a row of the table as of a number of writes. value is empty if there is no row.
type lookup struct {
	key, value []byte
	writes     uint64
}

func (c *collection) Len(p entry.Ptr) int { return int(c.head(p).count) }

func (c *collection) Grown(p entry.Ptr) { c.store.Host.Grown(c.field, p) }

func (c *collection) Cut(elements []byte) (e snapshot.Element, rest []byte) {
	e, rest, err := c.state.CutElement(elements)
	if err != nil {
		c.store.Host.Check(err)
	}
	return e, rest
}

func (c *collection) Single(e snapshot.Element) []byte {
	c.single = c.state.AppendElement(append(c.single[:0], 1), e)
	return c.single
}

func (c *collection) Flush(p entry.Ptr) {
	if !c.field.Has(p) {
		return
	}
	c.pieces.Reset(func(piece []byte) error {
		c.Add(p, piece)
		return nil
	})
	c.field.Collection.Write(&c.pieces, p, c.store.Arena.View())
	c.store.Host.Check(c.pieces.Flush())
	c.field.Clear(p, c.store.Arena)
}

func (c *collection) Add(p entry.Ptr, piece []byte) {
	s := c.store
	h := c.head(p)
	group := c.store.groupOf(p)
	if h.id == 0 {
		s.lastID++
		h.id = s.lastID
		c.addOwner(p, h.id)
	}
	count, elements := snapshot.OpenPiece(piece)
	for h.count += uint64(count); len(elements) > 0; {
		h.seq++
		var r entry.Row
		r, elements = c.cutRow(elements, h.seq)
		s.floors[name{group, h.id}].added(r.Position)
		c.noteWrite(r)
		c.put(group, h.id, r)
	}
	c.setHead(p, h)
	if c.field.TTL {
		s.added += count
	}
}

// put writes a row of the collection with an id.
func (c *collection) put(group int, id uint64, r entry.Row) {
	if size := int64(len(r.Position)) + int64(len(r.Piece)); size > entry.MaxRowBytes {
		part := fmt.Sprintf("an element of state %q", c.field.Name)
		c.store.Arena.Fail(memory.TooLarge(part, size, entry.MaxRowBytes, "split the element, or use the heap backend"))
	}
	c.store.put(group, id, r)
}

// labelOf returns the label of an element of the shape Runs or Timeline.
func labelOf(e snapshot.Element) int64 { return int64(binary.LittleEndian.Uint64(e.Key)) }

// cutRow splits the elements of one new row off elements.
func (c *collection) cutRow(elements []byte, seq uint64) (r entry.Row, rest []byte) {
	shape, count := c.field.Collection.Shape, uint64(1)
	first, rest := c.Cut(elements)
	for shape.HasTail() && len(rest) > 0 && len(elements)-len(rest) < rowBytes {
		e, after := c.Cut(rest)
		if shape == entry.Runs && labelOf(e) != labelOf(first) {
			break
		}
		count, rest = count+1, after
	}
	switch shape {
	case entry.Sorted:
		c.position = c.field.Collection.Order.AppendSortable(c.position[:0], first.Key)
	case entry.Sequence:
		c.position = binary.BigEndian.AppendUint64(c.position[:0], seq)
	default:
		c.position = binary.BigEndian.AppendUint64(entry.AppendLabel(c.position[:0], labelOf(first)), seq)
	}
	c.piece = append(binary.AppendUvarint(c.piece[:0], count), elements[:len(elements)-len(rest)]...)
	return entry.Row{Position: c.position, Seq: seq, Piece: c.piece}, rest
}

func (c *collection) noteWrite(r entry.Row) {
	c.writes++
	c.written = append(c.written[:0], r.Position...)
}

func (c *collection) Replace(p entry.Ptr, old entry.Row, piece []byte) {
	s, h := c.store, c.head(p)
	before, _ := snapshot.OpenPiece(old.Piece)
	after, _ := snapshot.OpenPiece(piece)
	c.noteWrite(old)
	if after == 0 {
		s.floors[name{s.groupOf(p), h.id}].removed(old.Position)
		s.remove(s.groupOf(p), h.id, old)
	} else {
		c.put(s.groupOf(p), h.id, entry.Row{Position: old.Position, Seq: old.Seq, Piece: piece})
	}
	h.count += uint64(after - before)
	if h.count == 0 {
		c.end(p, h.id)
	} else if after != before {
		c.setHead(p, h)
	}
}

// end removes the head of a collection that has no rows any more.
func (c *collection) end(p entry.Ptr, id uint64) {
	delete(c.store.floors, name{c.store.groupOf(p), id})
	c.removeOwner(p, id)
	c.setHead(p, head{})
}

func (c *collection) Clear(p entry.Ptr) {
	s, h := c.store, c.head(p)
	if h.id == 0 {
		return
	}
	if min(h.count, h.seq) > manyRows {
		s.wrote(s.Table.DeleteRange(rowKey(nil, s.groupOf(p), h.id, nil), rowKey(nil, s.groupOf(p), h.id+1, nil)))
		c.end(p, h.id)
		return
	}
	for rows := c.Rows(p, nil, nil); rows.Next(); {
		c.Replace(p, rows.Row(), nil)
	}
}

func (c *collection) Get(p entry.Ptr, position []byte) (entry.Row, bool) {
	s, f, id := c.store, &c.found, c.head(p).id
	if id == 0 {
		return entry.Row{}, false
	}
	s.key = rowKey(s.key, s.groupOf(p), id, position)
	if f.writes != c.writes || !bytes.Equal(f.key, s.key) {
		value, err := s.Table.Get(s.key)
		s.Host.Check(err)
		*f = lookup{append(f.key[:0], s.key...), append(f.value[:0], value...), c.writes}
	}
	if len(f.value) == 0 {
		return entry.Row{}, false
	}
	r, err := parseRow(f.key, f.value)
	s.Host.Check(err)
	return r, true
}
