package cell

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// Single stores one value per key for state.Value, state.Reducing and state.Aggregating. Its field is:
//
//	time of last access (with TTL), slot of the value
type Single struct {
	cell
	// at is the offset of the value's slot within the field.
	at uintptr
}

// pack changes the placement before adopt.
func (c *Single) pack(p Packing) {
	switch {
	case c.Place.Class <= Block:
	case p == Compact:
		c.Place.slot = memory.MinWidth
	case p == Interned && !c.TTL.On():
		c.Place.slot, c.Place.interner = unsafe.Sizeof(memory.Handle(0)), new(memory.Interner)
	}
}

// adopt completes the field for the representation.
func (c *Single) adopt() {
	c.Field.Format, c.Field.Type = c.Place.Format, c.Place.Type
	c.Place.state = c.Field.Name
	if c.TTL.On() {
		c.at = timeSize
		c.Field.Expire, c.Field.Prune = c.expire, c.TTL.pruneValue
		c.Field.Expired = c.expired
		if c.Field.Format.Size > 0 {
			c.Field.Format.Size += timeSize
		}
	}
	c.Field.Size = c.at + c.Place.slot
	if c.Place.Class == Inline {
		c.Field.Size = c.at + c.Place.mem // The store may use the padding.
	}
	c.Field.Append = c.appendTo
	c.Field.Load = c.load
	c.Field.Clear = c.Clear
	c.Field.Convert, c.Field.Stored = c.convert, nil
	if c.Place.Class > Block && c.Place.packed == nil && !c.TTL.On() && c.Field.Format.Size <= 0 {
		c.Field.Stored = func(p entry.Ptr, v memory.View) []byte { return c.Place.stored(c.Slot(p), v) }
	}
	if c.Place.Class != Inline && c.Place.interner == nil {
		c.prefetch(func(p entry.Ptr, _ bool) memory.Span { return c.Place.span(c.Slot(p)) })
	}
	if c.Place.Class == Block {
		c.Field.Block, c.Field.BlockAt = c.Place.mem, c.at
	}
}

// Slot returns the address of the value's slot.
func (c *Single) Slot(p entry.Ptr) unsafe.Pointer { return unsafe.Add(c.Field.At(p), c.at) }

// NewSingle declares a state.Value or a state.Reducing.
func NewSingle(r *Registry, name string, kind entry.Kind, typ *anycodec.Type, o Options) *Single {
	o = r.withStoredForm(name, o)
	c := &Single{cell: r.cell(o)}
	c.Field = &entry.Field{Name: name, Kind: kind, TTL: o.TTL.On()}
	r.Declare(c.Field, o, func() (err error) {
		if c.Representation, err = representationOf(r.shared(typ), o); err == nil {
			c.pack(o.Packing)
			c.adopt()
			c.Serve(typ.Reflect, typ.Value)
		}
		return err
	})
	return c
}

// Lookup reads the value of the current key into the zero value *v, and reports whether there is one.
func (c *Single) Lookup(v erased.Ref) (ok bool, err error) {
	p := c.Cursor.P
	switch {
	case p == nil:
		return false, ErrNoKey
	case !c.Field.Has(p):
		return false, nil
	case c.TTL.On():
		return c.lookupTimed(p, v)
	case c.decoder != nil && c.Place.interner == nil: // This shortcut saves two calls.
		if c.decoder.Decode(memory.ByteStringAt(c.Slot(p)).Bytes(c.Cursor.Arena), v) {
			return true, nil
		}
		c.Type.Clear(v)
	}
	err = c.Get(c.Slot(p), c.Cursor.Arena, v)
	return err == nil, err
}

func (c *Single) lookupTimed(p entry.Ptr, v erased.Ref) (ok bool, err error) {
	if c.TTL.EventTime {
		ok = c.TTL.Visible(*TimeAt(c.Field.At(p)), 0)
	} else {
		ok = c.TTL.Lenient || !c.expired(p, c.Cursor.Now)
	}
	if ok {
		if err := c.Get(c.Slot(p), c.Cursor.Arena, v); err != nil {
			return false, err
		}
	}
	c.Read(p)
	return ok, nil
}

// Read applies the effects of a read on the time to live.
func (c *Single) Read(p entry.Ptr) {
	if c.expired(p, c.Cursor.Now) {
		c.Clear(p, c.Cursor.Arena)
	} else if c.TTL.OnRead {
		at := TimeAt(c.Field.At(p))
		*at = c.TTL.afterRead(*at)
	}
}

// Store stores *v for the current key.
func (c *Single) Store(v erased.Ref) error {
	p := c.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	if err := c.put(c.Slot(p), c.Place.slot, c.Cursor.Arena, c.Field.Has(p), v); err != nil {
		return err
	}
	c.Written(p)
	return nil
}

// Written marks the value as present and updates its time of last access.
func (c *Single) Written(p entry.Ptr) { c.writtenOr(p, (*Single).setTime) }

// writtenOr takes setTime as a parameter, whose call has a low inlining cost. Written is then small enough to be inlined.
func (c *Single) writtenOr(p entry.Ptr, setTime func(*Single, entry.Ptr)) {
	if c.TTL.Millis != 0 {
		setTime(c, p)
	}
	*entry.Bits(p) |= c.Field.Bit
}

func (c *Single) setTime(p entry.Ptr) {
	if at := TimeAt(c.Field.At(p)); c.Field.Has(p) {
		*at = c.TTL.Renewed(*at)
	} else {
		*at = c.TTL.Created(c.Cursor)
	}
}

// Remove removes the value of the current key, if it has one.
func (c *Single) Remove() error {
	p, err := c.Current()
	if err == nil && c.Field.Has(p) {
		c.Clear(p, c.Cursor.Arena)
	}
	return err
}

// Clear removes the value of an entry, which must have one.
func (c *Single) Clear(p entry.Ptr, a *memory.Arena) {
	c.Place.drop(c.Slot(p), a)
	*entry.Bits(p) &^= c.Field.Bit
}

func (c *Single) expired(p entry.Ptr, now int64) bool {
	at := *TimeAt(c.Field.At(p))
	if c.TTL.EventTime {
		return at <= c.Cursor.Event.Horizon-c.TTL.Millis
	}
	if at > now-c.TTL.Millis { // This usual case needs no look at the value.
		return false
	}
	var value []byte
	if c.Place.Class == Bytes {
		value = memory.ByteStringAt(c.Slot(p)).Bytes(c.Cursor.Arena)
	}
	return !c.TTL.isHeld(at, now, value)
}

func (c *Single) expire(p entry.Ptr, a *memory.Arena, now int64) {
	if c.expired(p, now) {
		c.Clear(p, a)
	}
}

func (c *Single) appendTo(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	if c.TTL.On() {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(*TimeAt(c.Field.At(p))))
	}
	return c.Place.append(dst, c.Slot(p), v), nil
}

func (c *Single) load(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) error {
	c.reset(p, a)
	at, src, err := c.loadTime(src, timed, now)
	if err != nil {
		return err
	}
	hold := c.Cursor.Hold
	if c.TTL.EventTime {
		now, hold = c.Cursor.Event.Horizon, nil
	}
	if c.TTL.On() && c.TTL.expiredUnder(hold, at, now, src) {
		return nil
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
func (c *Single) DirectEntry() *entry.Ptr {
	if c.Place.layout != nil && c.Place.Class == Inline && !c.TTL.On() {
		return &c.Cursor.P
	}
	return new(entry.Ptr)
}
