package cell

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// In event time, the elements of a list are not ordered by their times, and a hidden element may have to stay.

// scanCredit is the number of elements of a full scan for which a visit of the sweep pays.
const scanCredit = 64

// nextScan returns the address of the length from which the sweep checks the whole list. It follows skipped, and exists
// only in event time.
func (c *List) nextScan(p entry.Ptr) *int {
	return (*int)(unsafe.Add(c.Field.At(p), listSlotSize+8))
}

// expireUnordered is expire in event time. An element that is ahead of the horizon, perhaps by years, would keep all
// later elements. Such a list is scanned whole, once its growth and the visits of the sweep have paid for that.
func (c *List) expireUnordered(p entry.Ptr, a *memory.Arena, now int64) {
	if c.skipExpired(p, a, now) {
		c.filter(p, a, now, false)
		return
	}
	s, next := c.Slot(p), c.nextScan(p)
	first, _, _ := c.Element(a.Bytes(s.Block, int(s.Used))[*c.skipped(p):])
	if first <= c.Cursor.Event.Horizon {
		return
	}
	*next -= scanCredit
	if int(s.Count) >= *next {
		c.filter(p, a, now, false)
		*next = 2 * int(s.Count)
	}
}

// visible counts the elements in memory that the current access can see.
func (c *List) visible(p entry.Ptr) (n int) {
	s := c.Slot(p)
	for b := c.Cursor.Arena.Bytes(s.Block, int(s.Used))[*c.skipped(p):]; len(b) > 0; {
		at, _, size := c.Element(b)
		if !c.IsHidden(at) {
			n++
		}
		b = b[size:]
	}
	return n
}

// WriteTime returns the time of the elements that the current access adds. If they replace the list, it is not before
// the time of any old element.
func (c *List) WriteTime(p entry.Ptr, replace bool) int64 {
	if !replace || !c.TTL.EventTime {
		return c.TTL.Created(c.Cursor)
	}
	return c.TTL.Renewed(c.newest(p))
}

// newest returns the highest time of the elements, or that of a new element if there are none.
func (c *List) newest(p entry.Ptr) int64 {
	if !c.Field.Has(p) && c.Field.Spilled(p) == 0 {
		return c.TTL.Created(c.Cursor)
	}
	newest := int64(entry.NoEventTime)
	if s := c.Slot(p); c.Field.Has(p) {
		for b := c.Cursor.Arena.Bytes(s.Block, int(s.Used)); len(b) > 0; {
			at, _, size := c.Element(b)
			newest, b = max(newest, at), b[size:]
		}
	}
	if c.Field.Spilled(p) == 0 {
		return newest
	}
	for rows := c.Field.Spill.Rows(p, nil, nil); rows.Next(); {
		for _, rest := snapshot.OpenPiece(rows.Row().Piece); len(rest) > 0; {
			var e snapshot.Element
			e, rest = c.Field.Spill.Cut(rest)
			newest = max(newest, e.Accessed)
		}
	}
	return newest
}
