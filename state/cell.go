package state

import (
	"encoding/binary"
	"errors"
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// ErrNoKey is returned by a handle of keyed state that is used while there is no current key: in a
// constructor, in Open, in Close, or on another goroutine.
var ErrNoKey = errors.New("state: no key is current; keyed state can be used only while a record or a timer is processed")

// cell holds the fields common to all kinds of keyed state.
type cell struct {
	cur *entry.Cursor
	f   *entry.Field
	ttl ttl
	// representation describes the values, list elements or map values.
	representation
	// migrations convert older types to the type of the values.
	migrations migrations
}

// current returns the current entry.
func (c *cell) current() (unsafe.Pointer, error) {
	if p := c.cur.P; p != nil {
		return p, nil
	}
	return nil, ErrNoKey
}

// prefetch sets the field's Span and Touch functions.
func (c *cell) prefetch(span func(p unsafe.Pointer, frozen bool) memory.Span) {
	c.f.Span = span
	c.f.Touch = func(p unsafe.Pointer, v memory.View) byte { return c.f.TouchSpans([]unsafe.Pointer{p}, v) }
}

// reset clears the field of an entry that is about to be loaded.
func (c *cell) reset(p unsafe.Pointer, a *memory.Arena) {
	if c.f.Has(p) {
		c.f.Clear(p, a)
	}
}

// expiredAt reports whether a TTL is set and a value last accessed at time at has expired.
func (c *cell) expiredAt(at, now int64) bool { return c.ttl.on() && c.ttl.expired(at, now) }

// isHidden reports whether a value last accessed at time at has expired and must not be returned.
func (c *cell) isHidden(at int64) bool { return c.ttl.on() && !c.ttl.visible(at, c.cur.Now) }

// lenOnDisk returns the number of visible elements that a list or a map has on disk.
func (c *cell) lenOnDisk(p unsafe.Pointer) int {
	n := c.f.Spilled(p)
	if n == 0 || !c.ttl.on() || c.ttl.lenient {
		return n
	}
	for rows := c.f.Spill.Rows(p, nil, nil); rows.Next(); {
		for _, rest := snapshot.OpenPiece(rows.Row().Piece); len(rest) > 0; {
			var e snapshot.Element
			if e, rest = c.f.Spill.Cut(rest); c.isHidden(e.Accessed) {
				n--
			}
		}
	}
	return n
}

// clearOnDisk removes the elements that a list or a map has on disk.
func (c *cell) clearOnDisk(p unsafe.Pointer) {
	if c.f.Spill != nil {
		c.f.Spill.Clear(p)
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

// cutCount reads an element count from the start of src. Each element takes at least one byte,
// which bounds the count.
func cutCount(src []byte) (n int, rest []byte, err error) {
	count, k := binary.Uvarint(src)
	if k <= 0 || count > uint64(len(src)-k) || count > math.MaxUint32 {
		return 0, nil, errTruncated
	}
	return int(count), src[k:], nil
}

// singleCell stores one value per key for Value, Reducing and Aggregating. Its field is:
//
//	time of last access (with TTL), slot of the value
type singleCell struct {
	cell
	// at is the offset of the value's slot within the field.
	at uintptr
}

// adopt completes the field for the representation.
func (c *singleCell) adopt() {
	c.f.Format, c.f.Type = c.place.format, c.place.typ
	if c.ttl.on() {
		c.at = timeSize
		c.f.Expire, c.f.Prune = c.expire, c.ttl.pruneValue
		if c.f.Format.Size > 0 {
			c.f.Format.Size += timeSize
		}
	}
	c.f.Size = c.at + c.place.slot
	c.f.Append = c.appendTo
	c.f.Load = c.load
	c.f.Clear = c.clear
	c.f.Convert, c.f.Stored = c.convert, nil
	if c.place.class > block && c.place.packed == nil && !c.ttl.on() && c.f.Format.Size <= 0 {
		c.f.Stored = func(p unsafe.Pointer, v memory.View) []byte { return memory.ByteStringAt(c.slot(p)).Frozen(v) }
	}
	if c.place.class != inline {
		c.prefetch(func(p unsafe.Pointer, _ bool) memory.Span { return c.place.span(c.slot(p)) })
	}
	if c.place.class == block {
		c.f.Block, c.f.BlockAt = c.place.mem, c.at
	}
}

func (c *singleCell) slot(p unsafe.Pointer) unsafe.Pointer { return unsafe.Add(c.f.At(p), c.at) }

// newSingle declares a Value or a Reducing.
func newSingle(r *registry, name string, kind entry.Kind, typ *anycodec.Type, o settings) *singleCell {
	o = r.withStoredForm(name, o)
	c := &singleCell{cell: r.cell(o)}
	c.f = &entry.Field{Name: name, Kind: kind, TTL: o.ttl.on()}
	r.declare(c.f, o, func() (err error) {
		if c.representation, err = representationOf(typ, o); err == nil {
			c.adopt()
			c.serve(typ.Reflect, typ.Value)
		}
		return err
	})
	return c
}

// lookup reads the value of the current key into the zero value *v, and reports whether there is one.
func (c *singleCell) lookup(v unsafe.Pointer) (ok bool, err error) {
	p := c.cur.P
	switch {
	case p == nil:
		return false, ErrNoKey
	case !c.f.Has(p):
		return false, nil
	case c.ttl.on():
		return c.lookupTimed(p, v)
	case c.decoder != nil: // This shortcut saves two calls.
		if c.decoder.Decode(memory.ByteStringAt(c.slot(p)).Bytes(c.cur.Arena), v) {
			return true, nil
		}
		c.typ.Clear(v, 1)
	}
	err = c.get(c.slot(p), c.cur.Arena, v)
	return err == nil, err
}

func (c *singleCell) lookupTimed(p, v unsafe.Pointer) (ok bool, err error) {
	if ok = !c.isHidden(*timeAt(c.f.At(p))); ok {
		if err := c.get(c.slot(p), c.cur.Arena, v); err != nil {
			return false, err
		}
	}
	c.read(p)
	return ok, nil
}

// read applies the effects of a read on the time to live.
func (c *singleCell) read(p unsafe.Pointer) {
	if at := timeAt(c.f.At(p)); c.ttl.expired(*at, c.cur.Now) {
		c.clear(p, c.cur.Arena)
	} else if c.ttl.onRead {
		*at = c.cur.Now
	}
}

// set stores *v for the current key.
func (c *singleCell) set(v unsafe.Pointer) error {
	p := c.cur.P
	if p == nil {
		return ErrNoKey
	}
	if err := c.put(c.slot(p), c.cur.Arena, c.f.Has(p), v); err != nil {
		return err
	}
	c.written(p)
	return nil
}

// written marks the value as present and updates its time of last access.
func (c *singleCell) written(p unsafe.Pointer) {
	*entry.Bits(p) |= c.f.Bit
	if c.ttl.on() {
		*timeAt(c.f.At(p)) = c.cur.Now
	}
}

func (c *singleCell) remove() error {
	p, err := c.current()
	if err == nil && c.f.Has(p) {
		c.clear(p, c.cur.Arena)
	}
	return err
}

func (c *singleCell) clear(p unsafe.Pointer, a *memory.Arena) {
	c.place.drop(c.slot(p), a)
	*entry.Bits(p) &^= c.f.Bit
}

func (c *singleCell) expire(p unsafe.Pointer, a *memory.Arena, now int64) {
	if c.ttl.expired(*timeAt(c.f.At(p)), now) {
		c.clear(p, a)
	}
}

func (c *singleCell) appendTo(dst []byte, p unsafe.Pointer, v memory.View) ([]byte, error) {
	if c.ttl.on() {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(*timeAt(c.f.At(p))))
	}
	return c.place.append(dst, c.slot(p), v), nil
}

func (c *singleCell) load(src []byte, timed bool, p unsafe.Pointer, a *memory.Arena, now int64) error {
	c.reset(p, a)
	at, src, err := c.loadTime(src, timed, now)
	if err != nil || c.expiredAt(at, now) {
		return err
	}
	if err := c.place.load(src, c.slot(p), a); err != nil {
		return err
	}
	*entry.Bits(p) |= c.f.Bit
	if c.ttl.on() {
		*timeAt(c.f.At(p)) = at
	}
	return nil
}

// directEntry returns a pointer to the address of the current entry if the field stores the value in
// its Go memory layout. Otherwise, and if the declaration failed, it returns a pointer to nil.
func (c *singleCell) directEntry() *unsafe.Pointer {
	if c.place.layout != nil && c.place.class == inline && !c.ttl.on() {
		return &c.cur.P
	}
	return new(unsafe.Pointer)
}
