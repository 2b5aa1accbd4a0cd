package timeline

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// Timeline is a handle on the timeline of the current key, without the type of its records. A key
// must be current when a method is called.
//
// A Timeline has one position, which First and From set and Next advances. The position and the items that
// the methods return are valid until the timeline is changed or another key becomes current. The
// caller must not change an item, or pass a copy of an item to Records.Get.
type Timeline struct {
	cur   *entry.Cursor
	field *entry.Field
	note  NoteKind
	waits bool
	// path is the position, from the leaf at index 0 up to the root.
	path [maxDepth]step
	// single stands for the leaf of a tree that has no root.
	single [1]Item
	// cached identifies each record in the cache of Records, or is zero.
	cached [cacheSlots]cacheKey
	// added is the record that was added last.
	added diskItem
	// rows and read are the position in a timeline that has spilled. key is a scratch buffer.
	rows entry.Rows
	read *diskItem
	key  []byte
}

// step is a position in the items of a node.
type step struct {
	items []Item
	at    int
}

func (l *Timeline) tree(p entry.Ptr) *tree { return (*tree)(l.field.At(p)) }

// Field returns the state field.
func (l *Timeline) Field() *entry.Field { return l.field }

// Len returns the number of records.
func (l *Timeline) Len() int {
	if p := l.cur.P; l.field.Has(p) {
		return int(l.tree(p).count)
	}
	return l.field.Spilled(l.cur.P)
}

// First moves to the first record and returns it, or nil if there is none.
func (l *Timeline) First() *Item { return l.From(math.MinInt64) }

// From moves to the first record at or after a time and returns it, or nil if there is none.
func (l *Timeline) From(time int64) *Item {
	p := l.cur.P
	if !l.field.Has(p) {
		if l.field.Spilled(p) > 0 {
			return l.fromOnDisk(p, time)
		}
		return nil
	}
	t, a := l.tree(p), l.cur.Arena
	items := l.single[:]
	if t.root == 0 {
		items[0] = t.single()
	} else {
		items = nodeAt(a, t.root).items()
	}
	for level := t.height; level > 0; level-- {
		i := from(items[1:], time)
		l.path[level] = step{items, i}
		items = nodeAt(a, items[i].block).items()
	}
	l.path[0] = step{items, from(items, time) - 1}
	return l.Next()
}

// Next moves to the next record and returns it, or nil if there is none.
func (l *Timeline) Next() *Item {
	s := &l.path[0]
	s.at++
	if s.at < len(s.items) {
		return &s.items[s.at]
	}
	return l.nextLeaf()
}

func (l *Timeline) nextLeaf() *Item {
	if !l.field.Has(l.cur.P) {
		return l.nextOnDisk()
	}
	for level := 1; level <= int(l.tree(l.cur.P).height); level++ {
		s := &l.path[level]
		s.at++
		if s.at >= len(s.items) {
			continue
		}
		for ; level > 0; level-- {
			s = &l.path[level]
			l.path[level-1] = step{items: nodeAt(l.cur.Arena, s.items[s.at].block).items()}
		}
		return &l.path[0].items[0]
	}
	return nil
}

// SetNote sets the note of the record at the position, which stays valid. It returns the record.
func (l *Timeline) SetNote(note int64) *Item {
	if !l.field.Has(l.cur.P) {
		return l.setNoteOnDisk(note)
	}
	t := l.tree(l.cur.P)
	t.needRoot(l.cur.Arena)
	h := &t.root
	var it *Item
	for level := int(t.height); level >= 0; level-- {
		s := &l.path[level]
		s.items = own(l.cur.Arena, h).items()
		it = &s.items[s.at]
		h = &it.block
	}
	it.Note = note
	return it
}

// RemoveFirst removes the first record, if there is one.
func (l *Timeline) RemoveFirst() { l.remove(l.cur.P, l.cur.Arena, math.MaxInt64, 1) }

// RemoveThrough removes the records up to and including a time.
func (l *Timeline) RemoveThrough(time int64) { l.remove(l.cur.P, l.cur.Arena, time, math.MaxUint32) }

func (l *Timeline) remove(p entry.Ptr, a *memory.Arena, through int64, limit uint32) {
	if !l.field.Has(p) {
		if l.field.Spilled(p) > 0 {
			l.removeOnDisk(p, through, limit)
		}
		return
	}
	t := l.tree(p)
	t.remove(a, through, limit)
	if t.count == 0 {
		*entry.Bits(p) &^= l.field.Bit
	}
}

// AddEncoded adds an encoded record. The timeline can spill only before that, so the new item stays valid.
func (l *Timeline) AddEncoded(time, note int64, record []byte) error {
	p := l.cur.P
	l.field.Grown(p)
	if l.field.Spilled(p) > 0 {
		l.addOnDisk(p, time, note, record)
		return nil
	}
	return l.add(p, l.cur.Arena, time, note, record)
}

// add adds an encoded record to the tree of the entry p.
func (l *Timeline) add(p entry.Ptr, a *memory.Arena, time, note int64, record []byte) error {
	if len(record) > math.MaxInt32 {
		return fmt.Errorf("a record takes %d bytes; a join stores at most %d per record", len(record), math.MaxInt32)
	}
	t := l.tree(p)
	if l.field.Has(p) {
		t.needRoot(a)
	} else {
		*t = tree{}
	}
	at := t.tail.store(a, record, t.count)
	// Every location that Get can ask for has passed here, so a removal need not touch the cache.
	if c := &l.cached[at.cacheSlot()]; c.location == at {
		*c = cacheKey{}
	}
	l.added.Item = Item{time, note, at}
	t.add(a, l.added.Item)
	*entry.Bits(p) |= l.field.Bit
	return nil
}

// span returns the root, which every access reads, or else the start of the single record.
func (l *Timeline) span(p entry.Ptr, _ bool) memory.Span {
	t, items := l.tree(p), 2
	if t.root == 0 {
		return memory.Span{Block: t.tail.block, Len: min(int(t.tail.used), segmentHead+1), Skip: segmentHead}
	}
	if t.height == 0 {
		items = int(t.count)
	}
	return memory.Span{Block: t.root, Len: nodeHead + items*itemSize}
}

// prefetch implements entry.Field.Prefetch. It loads the records that will be read, and the room for a
// new record.
func (l *Timeline) prefetch(p entry.Ptr, a *memory.Arena, timer int64) {
	const firstRecords = 4
	switch t, firing := l.tree(p), timer != entry.NoTimer; {
	case t.root == 0:
		if firing == l.waits {
			a.View().PrefetchRange(t.tail.block, 0, int(t.tail.used))
		}
	case firing && l.waits && t.height == 0:
		for _, it := range nodeAt(a, t.root).items()[:min(t.count, firstRecords)] {
			start, end := it.bounds()
			a.View().PrefetchRange(it.block, start, end-start+1)
		}
	case firing && t.height == 0: // A removal changes the start of each segment.
		var last memory.Handle
		for _, it := range nodeAt(a, t.root).items() {
			if it.block != last {
				a.View().PrefetchRange(it.block, 0, 1)
			}
			last = it.block
		}
	case !firing && t.tail.block != 0:
		start, end := l.added.bounds()
		a.View().PrefetchRange(t.tail.block, int(t.tail.used), end-start+1)
	}
}
