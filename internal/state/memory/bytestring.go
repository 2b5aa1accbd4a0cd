package memory

import (
	"encoding/binary"
	"unsafe"
)

// ByteString is the start of a slot that holds a variable-length string of bytes in state memory. A string that is
// shorter than the slot is stored inline, and any other in an arena block. Only writers need the width of the slot. The
// zero value is empty and owns no memory.
//
//	short:  twice the length (1 byte), then the bytes
//	long:   twice the length plus 1 (4 bytes, little-endian), then the handle
//
// From 1 GiB on, the top bit of those 4 bytes is set. Such a block starts its run, so the position in its handle is 0,
// and the upper bits of the length take that place.
type ByteString [MinWidth]byte

const (
	// MinWidth is the size in bytes of the narrowest slot.
	MinWidth = 8
	// MaxWidth is that of the widest.
	MaxWidth = 128
	// ByteStringSize is the usual width, which the methods without that parameter require.
	ByteStringSize = 24
	maxShort       = ByteStringSize - 1
	hugeBytes      = 1 << 30
)

// ByteStringAt returns the ByteString at an address.
func ByteStringAt(p unsafe.Pointer) *ByteString { return (*ByteString)(p) }

func (t *ByteString) long() bool    { return t[0]&1 != 0 }
func (t *ByteString) short() []byte { return unsafe.Slice(&t[1], t[0]>>1) }

// block returns the handle and the length of a long string.
func (t *ByteString) block() (Handle, int) {
	h := binary.LittleEndian.Uint32(t[4:])
	n := int(binary.LittleEndian.Uint32(t[:]) >> 1)
	if n >= hugeBytes {
		upper := h % chunkUnits
		return Handle(h - upper), int(upper)*hugeBytes + n%hugeBytes
	}
	return Handle(h), n
}

func (t *ByteString) setLong(h Handle, n int) {
	if n >= hugeBytes {
		h += Handle(n / hugeBytes)
		n = hugeBytes + n%hugeBytes
	}
	binary.LittleEndian.PutUint64(t[:], uint64(h)<<32|uint64(n)<<1|1)
}

// Len returns the number of bytes.
func (t *ByteString) Len() int {
	if t.long() {
		_, n := t.block()
		return n
	}
	return int(t[0] >> 1)
}

// Bytes returns a view of the bytes that is valid until the next change.
func (t *ByteString) Bytes(a *Arena) []byte {
	if t.long() {
		return a.View().Bytes(t.block()) // Unlike Arena.Bytes, it does not read the block's header.
	}
	return t.short()
}

// Frozen is Bytes for a snapshot.
func (t *ByteString) Frozen(v View) []byte {
	if t.long() {
		return v.Bytes(t.block())
	}
	return t.short()
}

// Set replaces the bytes with a copy of b, which must not alias t.
func (t *ByteString) Set(a *Arena, b []byte, width uintptr) {
	if t.long() {
		h, _ := t.block()
		block := a.Bytes(h, 0)
		staysLong := len(b) >= int(width)
		if staysLong && fits(len(b), cap(block)) && a.Writable(h) {
			copy(block[:len(b)], b)
			t.setLong(h, len(b))
			return
		}
		a.Free(h)
	}
	t.Init(a, b, width)
}

// fits reports whether n bytes fit into a block without wasting most of it.
func fits(n, block int) bool { return n <= block && block <= 4*n+64 }

// Init stores a copy of b in t, which must own no memory.
func (t *ByteString) Init(a *Arena, b []byte, width uintptr) {
	if len(b) >= int(width) {
		t.initLong(a, b, len(b))
		return
	}
	t[0] = byte(len(b) << 1)
	copy(t.short(), b)
}

// initLong stores a copy of b in a block of at least room bytes.
func (t *ByteString) initLong(a *Arena, b []byte, room int) {
	h := a.Alloc(room)
	copy(a.Bytes(h, len(b)), b)
	t.setLong(h, len(b))
}

// MoveTo gives the bytes to an empty slot of any width. It does not write to t, which a snapshot may still read.
func (t *ByteString) MoveTo(a *Arena, to *ByteString, width uintptr) {
	if t.long() && t.Len() >= int(width) {
		*to = *t
		return
	}
	to.Init(a, t.Bytes(a), width)
	t.Drop(a)
}

// Open returns the bytes as a slice that may be changed, and appended to
// within its capacity; Close must follow.
func (t *ByteString) Open(a *Arena) []byte {
	if !t.long() {
		return unsafe.Slice(&t[1], maxShort)[:t[0]>>1]
	}
	h, n := t.block()
	if !a.Writable(h) {
		own := a.Alloc(a.Cap(h))
		copy(a.Bytes(own, n), a.Bytes(h, n))
		a.Free(h)
		t.setLong(own, n)
		h = own
	}
	return a.Bytes(h, n)
}

// Close stores b, the possibly modified or reallocated result of Open.
func (t *ByteString) Close(a *Arena, b []byte) {
	// In the first two cases b is still where Open left it, so only the length is new.
	switch {
	case !t.long() && sameStart(b, t[1:]):
		t[0] = byte(len(b) << 1)
	case t.long() && sameStart(b, a.Bytes(t.block())):
		t.setLong(t.Span().Block, len(b))
	default:
		// b may point into the old block, so copy it before freeing that block.
		old := t.Span().Block
		if len(b) <= maxShort {
			t.Init(a, b, ByteStringSize)
		} else {
			t.initLong(a, b, len(b)+len(b)/2) // The next Open can append without a copy.
		}
		a.Free(old)
	}
}

func sameStart(a, b []byte) bool {
	return cap(a) > 0 && unsafe.SliceData(a) == unsafe.SliceData(b)
}

// Drop frees the block, if there is one.
func (t *ByteString) Drop(a *Arena) {
	if t.long() {
		h, _ := t.block()
		a.Free(h)
	}
}

// Span returns the bytes in the block, if there is one.
func (t *ByteString) Span() Span {
	if t.long() {
		h, n := t.block()
		return Span{Block: h, Len: n}
	}
	return Span{}
}
