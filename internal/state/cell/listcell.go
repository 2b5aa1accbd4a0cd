package cell

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// List is the storage of a list state. A list is one arena block of elements, and new elements
// are appended in place.
//
//	element:  time of last access (with TTL, little-endian), then
//	          the value in its Go memory layout, if it has no pointers;
//	          or its encoded bytes, after their uvarint length unless that is fixed
//
// A snapshot reads only the bytes that were in use at its barrier. An append can therefore always
// write in place. Other changes do so only if the arena reports the block as writable.
type List struct {
	cell
	// Raw is true if elements have their Go memory layout, stride bytes apart. Head is the offset
	// of the value within an element. plain is true if the snapshot encoding equals the bytes in
	// memory.
	Raw          bool
	plain        bool
	Head, stride int
	// Generation counts the changes that end iterations, and Readers counts the reads in progress.
	Generation, Readers int
	Buf                 []byte
	Err                 error
	// appended is the size of the last encoded element, as far as it fits. The next one probably has a similar size.
	appended uint16
}

// ListSlot is the part of a list that is stored in the key's entry.
type ListSlot struct {
	Block memory.Handle
	Count uint32
	Used  uint64
}

const listSlotSize = unsafe.Sizeof(ListSlot{})

// NewList declares a list of values of the type typ.
func NewList(r *Registry, name string, typ *anycodec.Type, o Options) *List {
	o = r.withStoredForm(name, o)
	c := &List{cell: r.cell(o)}
	c.Field = &entry.Field{Name: name, Kind: entry.List, TTL: o.TTL.On(), Size: listSlotSize}
	r.Declare(c.Field, o, func() (err error) {
		if c.Representation, err = representationOf(r.shared(typ), o); err == nil {
			c.adopt()
			c.serve()
		}
		return err
	})
	return c
}

// adopt completes the field for the representation.
func (c *List) adopt() {
	c.Raw = c.Place.layout != nil
	c.stride = int(c.Place.mem)
	if c.TTL.On() {
		c.Head = timeSize
		c.stride = timeSize + int(align8(c.Place.mem))
		c.Field.Expire, c.Field.Size = c.expire, listSlotSize+8
		c.Field.Prune = c.TTL.pruneElements(c.Place.Format.Size)
	}
	if c.TTL.EventTime {
		c.Field.Expire, c.Field.Size = c.expireUnordered, listSlotSize+16
		c.Field.ExpireAll = func(p entry.Ptr, a *memory.Arena, now int64) { c.filter(p, a, now, false) }
	}
	c.plain = !c.Raw || c.Place.layout.Plain() && c.Head+c.Place.layout.Size() == c.stride
	c.Field.Format, c.Field.Type = c.Place.Format, c.Place.Type
	c.Place.state = c.Field.Name
	c.Field.Format.Size, c.Field.ItemSize = 0, c.Place.Format.Size
	c.Field.Append = c.appendTo
	c.Field.Load = c.load
	c.Field.Clear = c.clear
	c.Field.Collection = &entry.Collection{
		Shape: entry.Sequence, Write: c.write, Extend: c.loadMore, Busy: func() bool { return c.Readers > 0 },
		Bytes: func(p entry.Ptr, _ memory.View, _ int) int { return int(c.Slot(p).Used) },
	}
	c.prefetch(c.span)
	c.Field.Convert = c.convert
}

// Slot returns the list's part of an entry. Its contents are valid only if the entry has the field.
func (c *List) Slot(p entry.Ptr) *ListSlot { return (*ListSlot)(c.Field.At(p)) }

// AppendElement appends an element with the time of last access at and the encoded value b to dst.
func (c *List) AppendElement(dst []byte, at int64, b []byte) []byte {
	if c.Head > 0 {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(at))
	}
	return snapshot.AppendItem(dst, c.Place.Format.Size, b)
}

// PushRaw appends a raw element with the time of last access at, and returns the address at which to write its value.
func (c *List) PushRaw(p entry.Ptr, at int64) unsafe.Pointer {
	e := c.extend(p, c.Cursor.Arena, 1, c.stride)
	if c.Head > 0 {
		putTime(e, at)
	}
	return unsafe.Add(e, c.Head)
}

// PushEncoded appends an element that is not raw. b is its encoded value.
func (c *List) PushEncoded(p entry.Ptr, a *memory.Arena, at int64, b []byte) {
	size := c.Head + len(b)
	if c.Place.Format.Size <= 0 {
		size += (bits.Len(uint(len(b))|1) + 6) / 7 // the uvarint length
	}
	c.appended = uint16(min(size, math.MaxUint16))
	c.AppendElement(unsafe.Slice((*byte)(c.extend(p, a, 1, size)), size)[:0], at, b)
}

// PushBuffer appends the n elements in Buf.
func (c *List) PushBuffer(p entry.Ptr, n int) {
	e := c.extend(p, c.Cursor.Arena, n, len(c.Buf))
	copy(unsafe.Slice((*byte)(e), len(c.Buf)), c.Buf)
	if cap(c.Buf) > maxScratch {
		c.Buf = nil
	}
}

// Truncate removes all elements. If refill is true, elements must be appended next, and the list
// keeps its block if possible.
func (c *List) Truncate(p entry.Ptr, refill bool) {
	c.Generation++
	c.ClearOnDisk(p)
	if !c.Field.Has(p) {
		return
	}
	if a, s := c.Cursor.Arena, c.Slot(p); refill && a.Writable(s.Block) {
		s.Count, s.Used = 0, 0
	} else {
		c.clear(p, a)
	}
}

// extend reserves size bytes for n new elements and returns their address.
func (c *List) extend(p entry.Ptr, a *memory.Arena, n, size int) unsafe.Pointer {
	s := c.Slot(p)
	if !c.Field.Has(p) {
		*s = ListSlot{Block: a.Alloc(size)}
		*entry.Bits(p) |= c.Field.Bit
	}
	if uint64(s.Count)+uint64(n) > math.MaxUint32 {
		a.Fail(fmt.Errorf("state %q: %w: a list in memory has at most %d elements; %s",
			c.Field.Name, memory.ErrTooLarge, uint32(math.MaxUint32), memory.SplitByKey))
	}
	used := int(s.Used)
	if used == 0 && c.TTL.On() {
		*c.skipped(p) = 0
		if c.TTL.EventTime {
			*c.nextScan(p) = 0
		}
	}
	b := a.Bytes(s.Block, 0)
	if used+size > cap(b) {
		if int64(used+size) > memory.MaxBlockBytes {
			c.Place.failTooLarge(a, "a list", used+size)
		}
		h := a.Alloc(max(grownSize(used), used+size))
		b = a.Bytes(h, 0)
		copy(b[:used], a.Bytes(s.Block, used))
		a.Free(s.Block)
		s.Block = h
	}
	s.Used += uint64(size)
	s.Count += uint32(n)
	return unsafe.Add(Start(b), used)
}

// grownSize returns the size of the block that replaces a full one. A small list doubles, because an allocation costs
// more than its few bytes. A larger one grows by half, because the first touch of memory costs more than a copy.
func grownSize(used int) int {
	const doubledBytes = 512
	more := max(used/2, min(used, doubledBytes))
	return int(min(int64(used)+int64(more), memory.MaxBlockBytes))
}

func (c *List) clear(p entry.Ptr, a *memory.Arena) {
	c.Generation++
	a.Free(c.Slot(p).Block)
	*entry.Bits(p) &^= c.Field.Bit
}

// Element returns the time (0 without TTL), the value and the total size of the first element in b,
// which must be well formed.
func (c *List) Element(b []byte) (at int64, v []byte, size int) {
	if c.Head > 0 {
		at = int64(binary.LittleEndian.Uint64(b))
	}
	if c.Raw {
		return at, b[c.Head:c.stride], c.stride
	}
	v, rest, _ := snapshot.Item(b[c.Head:], c.Place.Format.Size)
	return at, v, len(b) - len(rest)
}

// Len returns the number of visible elements in memory.
func (c *List) Len(p entry.Ptr) int {
	s := c.Slot(p)
	if !c.Field.Has(p) {
		return 0
	}
	if !c.TTL.On() || c.TTL.Lenient {
		return int(s.Count)
	}
	if c.TTL.EventTime {
		return c.visible(p)
	}
	return c.live(c.Cursor.Arena.Bytes(s.Block, int(s.Used)), c.Cursor.Now)
}

// skipped returns the address of the number of bytes at the start of the list that are known to have
// expired. With a TTL, that number follows the slot.
func (c *List) skipped(p entry.Ptr) *int {
	return (*int)(unsafe.Add(c.Field.At(p), listSlotSize))
}

// skipExpired skips the first elements that have expired, and reports whether they are enough to justify
// copying the others.
func (c *List) skipExpired(p entry.Ptr, a *memory.Arena, now int64) bool {
	s, off := c.Slot(p), c.skipped(p)
	for b := a.Bytes(s.Block, int(s.Used)); *off < len(b); {
		at, _, size := c.Element(b[*off:])
		if !c.TTL.expired(at, now) {
			break
		}
		*off += size
	}
	return *off*expiredShare >= int(s.Used)
}

// Unread returns the bytes in memory that an iteration must visit.
func (c *List) Unread(p entry.Ptr) (from, to int) {
	if !c.Field.Has(p) {
		return 0, 0
	}
	if c.TTL.On() && !c.TTL.Lenient {
		from = *c.skipped(p)
	}
	return from, int(c.Slot(p).Used)
}

// StartRead begins a read of the list and resets Err. It returns the current entry, or nil if there is
// nothing to read. Unless it returns nil, EndRead must follow. If whole is false, the read may stop early,
// and must skip the hidden elements that a clock which was set back has left behind a visible element. In
// event time, every read must skip hidden elements.
func (c *List) StartRead(whole bool) entry.Ptr {
	p, err := c.Current()
	c.Err = err
	if err != nil {
		return nil
	}
	switch {
	case !c.TTL.On() || c.TTL.Lenient:
	case c.TTL.OnRead:
		c.filterCurrent(p)
	case c.Field.Has(p) && (whole || c.skipExpired(p, c.Cursor.Arena, c.Cursor.Now)):
		c.filter(p, c.Cursor.Arena, c.Cursor.Now, false)
	}
	if !c.Field.Has(p) && c.Field.Spilled(p) == 0 {
		return nil
	}
	c.Readers++
	return p
}

// EndRead removes the expired elements that a lenient read has returned.
func (c *List) EndRead(p entry.Ptr) {
	c.Readers--
	if c.TTL.On() && c.TTL.Lenient && c.Cursor.P == p {
		c.filterCurrent(p)
	}
}

// filterCurrent applies the TTL effects of a read: it removes expired elements and, with
// OnReadAndWrite, renews the others.
func (c *List) filterCurrent(p entry.Ptr) {
	if c.Field.Spilled(p) > 0 {
		c.filterOnDisk(p)
	}
	if c.Field.Has(p) {
		c.filter(p, c.Cursor.Arena, c.Cursor.Now, c.TTL.OnRead)
	}
}
