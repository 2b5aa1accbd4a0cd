package state

import (
	"encoding/binary"
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// listCell is the storage of a list state. A list is one arena block of elements, and new elements
// are appended in place.
//
//	element:  time of last access (with TTL, little-endian), then
//	          the value in its Go memory layout, if it has no pointers;
//	          or its encoded bytes, after their uvarint length unless that is fixed
//
// A snapshot reads only the bytes that were in use at its barrier. An append can therefore always
// write in place. Other changes do so only if the arena reports the block as writable.
type listCell struct {
	cell
	// raw is true if elements have their Go memory layout, stride bytes apart. head is the offset
	// of the value within an element. plain is true if the snapshot encoding equals the bytes in
	// memory.
	raw          bool
	plain        bool
	head, stride int
	// gen counts the changes that end iterations, and readers counts the reads in progress.
	gen, readers int
	buf          []byte
	err          error
}

// listSlot is the part of a list that is stored in the key's entry.
type listSlot struct {
	block memory.Handle
	count uint32
	used  uint64
}

const listSlotSize = unsafe.Sizeof(listSlot{})

// newList declares a list of values of the type typ.
func newList(r *registry, name string, typ *anycodec.Type, o settings) *listCell {
	o = r.withStoredForm(name, o)
	c := &listCell{cell: r.cell(o)}
	c.f = &entry.Field{Name: name, Kind: entry.List, TTL: o.ttl.on(), Size: listSlotSize}
	r.declare(c.f, o, func() (err error) {
		if c.representation, err = representationOf(typ, o); err == nil {
			c.adopt()
			c.serve()
		}
		return err
	})
	return c
}

// adopt completes the field for the representation.
func (c *listCell) adopt() {
	c.raw = c.place.layout != nil
	c.stride = int(c.place.mem)
	if c.ttl.on() {
		c.head = timeSize
		c.stride = timeSize + int(align8(c.place.mem))
		c.f.Expire, c.f.Size = c.expire, listSlotSize+8
		c.f.Prune = c.ttl.pruneElements(c.place.format.Size)
	}
	c.plain = !c.raw || c.place.layout.Plain() && c.head+c.place.layout.Size() == c.stride
	c.f.Format, c.f.Type = c.place.format, c.place.typ
	c.f.Format.Size, c.f.ItemSize = 0, c.place.format.Size
	c.f.Append = c.appendTo
	c.f.Load = c.load
	c.f.Clear = c.clear
	c.f.Collection = &entry.Collection{
		Shape: entry.Sequence, Write: c.write, Extend: c.loadMore, Busy: func() bool { return c.readers > 0 },
		Bytes: func(p unsafe.Pointer, _ memory.View, _ int) int { return int(c.slot(p).used) },
	}
	c.prefetch(c.span)
	c.f.Convert = c.convert
}

func (c *listCell) slot(p unsafe.Pointer) *listSlot { return (*listSlot)(c.f.At(p)) }

func (c *listCell) appendElement(dst []byte, at int64, b []byte) []byte {
	if c.head > 0 {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(at))
	}
	return snapshot.AppendItem(dst, c.place.format.Size, b)
}

// pushRaw appends a raw element and returns the address at which to write its value.
func (c *listCell) pushRaw(p unsafe.Pointer) unsafe.Pointer {
	e := c.extend(p, c.cur.Arena, 1, c.stride)
	if c.head > 0 {
		putTime(e, c.cur.Now)
	}
	return unsafe.Add(e, c.head)
}

// pushEncoded appends an element that is not raw. b is its encoded value.
func (c *listCell) pushEncoded(p unsafe.Pointer, a *memory.Arena, at int64, b []byte) {
	size := c.head + len(b)
	if c.place.format.Size <= 0 {
		size += (bits.Len(uint(len(b))|1) + 6) / 7 // the uvarint length
	}
	c.appendElement(unsafe.Slice((*byte)(c.extend(p, a, 1, size)), size)[:0], at, b)
}

// pushBuffer appends the n elements in buf.
func (c *listCell) pushBuffer(p unsafe.Pointer, n int) {
	e := c.extend(p, c.cur.Arena, n, len(c.buf))
	copy(unsafe.Slice((*byte)(e), len(c.buf)), c.buf)
	if cap(c.buf) > maxScratch {
		c.buf = nil
	}
}

// truncate removes all elements. If refill is true, elements must be appended next, and the list
// keeps its block if possible.
func (c *listCell) truncate(p unsafe.Pointer, refill bool) {
	c.gen++
	c.clearOnDisk(p)
	if !c.f.Has(p) {
		return
	}
	if a, s := c.cur.Arena, c.slot(p); refill && a.Writable(s.block) {
		s.count, s.used = 0, 0
	} else {
		c.clear(p, a)
	}
}

// extend reserves size bytes for n new elements and returns their address.
func (c *listCell) extend(p unsafe.Pointer, a *memory.Arena, n, size int) unsafe.Pointer {
	s := c.slot(p)
	if !c.f.Has(p) {
		*s = listSlot{block: a.Alloc(size)}
		*entry.Bits(p) |= c.f.Bit
	}
	used := int(s.used)
	if used == 0 && c.ttl.on() {
		*c.skipped(p) = 0
	}
	b := a.Bytes(s.block, 0)
	if used+size > cap(b) {
		h := a.Alloc(max(2*used, used+size))
		b = a.Bytes(h, 0)
		copy(b[:used], a.Bytes(s.block, used))
		a.Free(s.block)
		s.block = h
	}
	s.used += uint64(size)
	s.count += uint32(n)
	return unsafe.Add(start(b), used)
}

func (c *listCell) clear(p unsafe.Pointer, a *memory.Arena) {
	c.gen++
	a.Free(c.slot(p).block)
	*entry.Bits(p) &^= c.f.Bit
}

// element returns the time (0 without TTL), the value and the total size of the first element in b,
// which must be well formed.
func (c *listCell) element(b []byte) (at int64, v []byte, size int) {
	if c.head > 0 {
		at = int64(binary.LittleEndian.Uint64(b))
	}
	if c.raw {
		return at, b[c.head:c.stride], c.stride
	}
	v, rest, _ := snapshot.Item(b[c.head:], c.place.format.Size)
	return at, v, len(b) - len(rest)
}

func (c *listCell) len(p unsafe.Pointer) int {
	s := c.slot(p)
	if !c.f.Has(p) {
		return 0
	}
	if !c.ttl.on() || c.ttl.lenient {
		return int(s.count)
	}
	return c.live(c.cur.Arena.Bytes(s.block, int(s.used)), c.cur.Now)
}

// skipped returns the address of the number of bytes at the start of the list that are known to have
// expired. With a TTL, that number follows the slot.
func (c *listCell) skipped(p unsafe.Pointer) *int { return (*int)(unsafe.Add(c.f.At(p), listSlotSize)) }

// skipExpired skips the first elements that have expired, and reports whether they are enough to justify
// copying the others.
func (c *listCell) skipExpired(p unsafe.Pointer, a *memory.Arena, now int64) bool {
	s, off := c.slot(p), c.skipped(p)
	for b := a.Bytes(s.block, int(s.used)); *off < len(b); {
		at, _, size := c.element(b[*off:])
		if !c.ttl.expired(at, now) {
			break
		}
		*off += size
	}
	return *off*expiredShare >= int(s.used)
}

// unread returns the bytes in memory that an iteration must visit.
func (c *listCell) unread(p unsafe.Pointer) (from, to int) {
	if !c.f.Has(p) {
		return 0, 0
	}
	if c.ttl.on() && !c.ttl.lenient {
		from = *c.skipped(p)
	}
	return from, int(c.slot(p).used)
}

// startRead begins a read of the list and resets err. It returns the current entry, or nil if there is
// nothing to read. Unless it returns nil, endRead must follow. If whole is false, the read may stop early,
// and must skip the hidden elements that a clock which was set back has left behind a visible element.
func (c *listCell) startRead(whole bool) unsafe.Pointer {
	p, err := c.current()
	c.err = err
	if err != nil {
		return nil
	}
	switch {
	case !c.ttl.on() || c.ttl.lenient:
	case c.ttl.onRead:
		c.filterCurrent(p)
	case c.f.Has(p) && (whole || c.skipExpired(p, c.cur.Arena, c.cur.Now)):
		c.filter(p, c.cur.Arena, c.cur.Now, false)
	}
	if !c.f.Has(p) && c.f.Spilled(p) == 0 {
		return nil
	}
	c.readers++
	return p
}

// endRead removes the expired elements that a lenient read has returned.
func (c *listCell) endRead(p unsafe.Pointer) {
	c.readers--
	if c.ttl.on() && c.ttl.lenient && c.cur.P == p {
		c.filterCurrent(p)
	}
}

// filterCurrent applies the TTL effects of a read: it removes expired elements and, with
// OnReadAndWrite, renews the others.
func (c *listCell) filterCurrent(p unsafe.Pointer) {
	if c.f.Spilled(p) > 0 {
		c.filterOnDisk(p)
	}
	if c.f.Has(p) {
		c.filter(p, c.cur.Arena, c.cur.Now, c.ttl.onRead)
	}
}
