package cell

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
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
func (c *cell) Current() (unsafe.Pointer, error) {
	if p := c.Cursor.P; p != nil {
		return p, nil
	}
	return nil, ErrNoKey
}

// prefetch sets the field's Span and Touch functions.
func (c *cell) prefetch(span func(p unsafe.Pointer, frozen bool) memory.Span) {
	c.Field.Span = span
	c.Field.Touch = func(p unsafe.Pointer, v memory.View) byte { return c.Field.TouchSpans([]unsafe.Pointer{p}, v) }
}

// reset clears the field of an entry that is about to be loaded.
func (c *cell) reset(p unsafe.Pointer, a *memory.Arena) {
	if c.Field.Has(p) {
		c.Field.Clear(p, a)
	}
}

// expiredAt reports whether a TTL is set and a value last accessed at time at has expired.
func (c *cell) expiredAt(at, now int64) bool { return c.TTL.On() && c.TTL.expired(at, now) }

// IsHidden reports whether a value last accessed at time at has expired and must not be returned.
func (c *cell) IsHidden(at int64) bool { return c.TTL.On() && !c.TTL.Visible(at, c.Cursor.Now) }

// LenOnDisk returns the number of visible elements that a list or a map has on disk.
func (c *cell) LenOnDisk(p unsafe.Pointer) int {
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
func (c *cell) ClearOnDisk(p unsafe.Pointer) {
	if c.Field.Spill != nil {
		c.Field.Spill.Clear(p)
	}
}

// loadTime reads the time of last access from the start of src. If timed is false, src has no such
// time and now is used.
func (c *cell) loadTime(src []byte, timed bool, now int64) (at int64, rest []byte, err error) {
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

// Single stores one value per key for Value, Reducing and Aggregating. Its field is:
//
//	time of last access (with TTL), slot of the value
type Single struct {
	cell
	// at is the offset of the value's slot within the field.
	at uintptr
}

// adopt completes the field for the representation.
func (c *Single) adopt() {
	c.Field.Format, c.Field.Type = c.Place.Format, c.Place.Type
	if c.TTL.On() {
		c.at = timeSize
		c.Field.Expire, c.Field.Prune = c.expire, c.TTL.pruneValue
		if c.Field.Format.Size > 0 {
			c.Field.Format.Size += timeSize
		}
	}
	c.Field.Size = c.at + c.Place.slot
	c.Field.Append = c.appendTo
	c.Field.Load = c.load
	c.Field.Clear = c.Clear
	c.Field.Convert, c.Field.Stored = c.convert, nil
	if c.Place.Class > Block && c.Place.packed == nil && !c.TTL.On() && c.Field.Format.Size <= 0 {
		c.Field.Stored = func(p unsafe.Pointer, v memory.View) []byte { return memory.ByteStringAt(c.Slot(p)).Frozen(v) }
	}
	if c.Place.Class != Inline {
		c.prefetch(func(p unsafe.Pointer, _ bool) memory.Span { return c.Place.span(c.Slot(p)) })
	}
	if c.Place.Class == Block {
		c.Field.Block, c.Field.BlockAt = c.Place.mem, c.at
	}
}

func (c *Single) Slot(p unsafe.Pointer) unsafe.Pointer { return unsafe.Add(c.Field.At(p), c.at) }

// NewSingle declares a Value or a Reducing.
func NewSingle(r *Registry, name string, kind entry.Kind, typ *anycodec.Type, o Options) *Single {
	o = r.withStoredForm(name, o)
	c := &Single{cell: r.cell(o)}
	c.Field = &entry.Field{Name: name, Kind: kind, TTL: o.TTL.On()}
	r.Declare(c.Field, o, func() (err error) {
		if c.Representation, err = representationOf(typ, o); err == nil {
			c.adopt()
			c.Serve(typ.Reflect, typ.Value)
		}
		return err
	})
	return c
}

// Lookup reads the value of the current key into the zero value *v, and reports whether there is one.
func (c *Single) Lookup(v unsafe.Pointer) (ok bool, err error) {
	p := c.Cursor.P
	switch {
	case p == nil:
		return false, ErrNoKey
	case !c.Field.Has(p):
		return false, nil
	case c.TTL.On():
		return c.lookupTimed(p, v)
	case c.decoder != nil: // This shortcut saves two calls.
		if c.decoder.Decode(memory.ByteStringAt(c.Slot(p)).Bytes(c.Cursor.Arena), v) {
			return true, nil
		}
		c.Type.Clear(v, 1)
	}
	err = c.Get(c.Slot(p), c.Cursor.Arena, v)
	return err == nil, err
}

func (c *Single) lookupTimed(p, v unsafe.Pointer) (ok bool, err error) {
	if ok = !c.IsHidden(*TimeAt(c.Field.At(p))); ok {
		if err := c.Get(c.Slot(p), c.Cursor.Arena, v); err != nil {
			return false, err
		}
	}
	c.Read(p)
	return ok, nil
}

// Read applies the effects of a read on the time to live.
func (c *Single) Read(p unsafe.Pointer) {
	if at := TimeAt(c.Field.At(p)); c.TTL.expired(*at, c.Cursor.Now) {
		c.Clear(p, c.Cursor.Arena)
	} else if c.TTL.OnRead {
		*at = c.Cursor.Now
	}
}

// Store stores *v for the current key.
func (c *Single) Store(v unsafe.Pointer) error {
	p := c.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	if err := c.put(c.Slot(p), c.Cursor.Arena, c.Field.Has(p), v); err != nil {
		return err
	}
	c.Written(p)
	return nil
}

// Written marks the value as present and updates its time of last access.
func (c *Single) Written(p unsafe.Pointer) {
	*entry.Bits(p) |= c.Field.Bit
	if c.TTL.On() {
		*TimeAt(c.Field.At(p)) = c.Cursor.Now
	}
}

func (c *Single) Remove() error {
	p, err := c.Current()
	if err == nil && c.Field.Has(p) {
		c.Clear(p, c.Cursor.Arena)
	}
	return err
}

func (c *Single) Clear(p unsafe.Pointer, a *memory.Arena) {
	c.Place.drop(c.Slot(p), a)
	*entry.Bits(p) &^= c.Field.Bit
}

func (c *Single) expire(p unsafe.Pointer, a *memory.Arena, now int64) {
	if c.TTL.expired(*TimeAt(c.Field.At(p)), now) {
		c.Clear(p, a)
	}
}

func (c *Single) appendTo(dst []byte, p unsafe.Pointer, v memory.View) ([]byte, error) {
	if c.TTL.On() {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(*TimeAt(c.Field.At(p))))
	}
	return c.Place.append(dst, c.Slot(p), v), nil
}

func (c *Single) load(src []byte, timed bool, p unsafe.Pointer, a *memory.Arena, now int64) error {
	c.reset(p, a)
	at, src, err := c.loadTime(src, timed, now)
	if err != nil || c.expiredAt(at, now) {
		return err
	}
	if err := c.Place.load(src, c.Slot(p), a); err != nil {
		return err
	}
	*entry.Bits(p) |= c.Field.Bit
	if c.TTL.On() {
		*TimeAt(c.Field.At(p)) = at
	}
	return nil
}

// DirectEntry returns a pointer to the address of the current entry if the field stores the value in
// its Go memory layout. Otherwise, and if the declaration failed, it returns a pointer to nil.
func (c *Single) DirectEntry() *unsafe.Pointer {
	if c.Place.layout != nil && c.Place.Class == Inline && !c.TTL.On() {
		return &c.Cursor.P
	}
	return new(unsafe.Pointer)
}
