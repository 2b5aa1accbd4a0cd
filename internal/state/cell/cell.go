package cell

import (
	"encoding/binary"
	"math"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// cell holds the fields common to all kinds of keyed state.
type cell struct {
	Cursor *entry.Cursor
	Field  *entry.Field
	TTL    TTL
	// representation describes the values, list elements or map values.
	Representation
	// migrations convert older types to the type of the values.
	migrations Migrations
}

// Current returns the current entry.
func (c *cell) Current() (entry.Ptr, error) {
	if p := c.Cursor.P; p != nil {
		return p, nil
	}
	return nil, ErrNoKey
}

// prefetch sets the field's Span and Touch functions.
func (c *cell) prefetch(span func(p entry.Ptr, frozen bool) memory.Span) {
	c.Field.Span = span
	c.Field.Touch = func(p entry.Ptr, v memory.View) byte { return c.Field.TouchSpans([]entry.Ptr{p}, v) }
}

// reset clears the field of an entry that is about to be loaded.
func (c *cell) reset(p entry.Ptr, a *memory.Arena) {
	if c.Field.Has(p) {
		c.Field.Clear(p, a)
	}
}

// expiredAt reports whether a TTL is set and a value last accessed at time at has expired.
func (c *cell) expiredAt(at, now int64) bool { return c.TTL.On() && c.TTL.expired(at, now) }

// IsHidden reports whether a value last accessed at time at has expired and must not be returned.
func (c *cell) IsHidden(at int64) bool { return c.TTL.On() && !c.TTL.Visible(at, c.Cursor.Now) }

// LenOnDisk returns the number of visible elements that a list or a map has on disk.
func (c *cell) LenOnDisk(p entry.Ptr) int {
	n := c.Field.Spilled(p)
	if n == 0 || !c.TTL.On() || c.TTL.Lenient {
		return n
	}
	for rows := c.Field.Spill.Rows(p, nil, nil); rows.Next(); {
		for _, rest := snapshot.OpenPiece(rows.Row().Piece); len(rest) > 0; {
			var e snapshot.Element
			if e, rest = c.Field.Spill.Cut(rest); c.IsHidden(e.Accessed) {
				n--
			}
		}
	}
	return n
}

// ClearOnDisk removes the elements that a list or a map has on disk.
func (c *cell) ClearOnDisk(p entry.Ptr) {
	if c.Field.Spill != nil {
		c.Field.Spill.Clear(p)
	}
}

// loadTime reads the time of last access from the start of src. If timed is false, src has no such
// time and the current time is used.
func (c *cell) loadTime(src []byte, timed bool, now int64) (at int64, rest []byte, err error) {
	if !timed && c.TTL.EventTime {
		return c.Cursor.Event.Default, src, nil
	}
	if !timed {
		return now, src, nil
	}
	if len(src) < timeSize {
		return 0, nil, errTruncated
	}
	return int64(binary.LittleEndian.Uint64(src)), src[timeSize:], nil
}

// CutCount reads an element count from the start of src. Each element takes at least one byte,
// which bounds the count.
func CutCount(src []byte) (n int, rest []byte, err error) {
	count, k := binary.Uvarint(src)
	if k <= 0 || count > uint64(len(src)-k) || count > math.MaxUint32 {
		return 0, nil, errTruncated
	}
	return int(count), src[k:], nil
}
