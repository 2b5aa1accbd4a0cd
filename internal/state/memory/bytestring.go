package memory

import (
	"encoding/binary"
	"unsafe"
)

// ByteString is a variable-length string of bytes in state memory. Up to maxShort bytes are stored
// inline, and longer strings in an arena block. The zero value is empty and owns no memory.
//
//	byte 0       the length, or isLong
//	bytes 1-23   the bytes, if short
//	bytes 4-7    the handle, if long
//	bytes 8-15   the length, if long
type ByteString [ByteStringSize]byte

const (
	// ByteStringSize is the size of a ByteString in bytes.
	ByteStringSize = 24
	maxShort       = ByteStringSize - 1
	isLong         = 0xFF
)

// ByteStringAt returns the ByteString at an address.
func ByteStringAt(p unsafe.Pointer) *ByteString { return (*ByteString)(p) }

func (t *ByteString) long() bool     { return t[0] == isLong }
func (t *ByteString) handle() Handle { return Handle(binary.NativeEndian.Uint32(t[4:])) }
func (t *ByteString) len() int       { return int(binary.NativeEndian.Uint64(t[8:])) }

func (t *ByteString) setLong(h Handle, n int) {
	t[0] = isLong
	binary.NativeEndian.PutUint32(t[4:], uint32(h))
	binary.NativeEndian.PutUint64(t[8:], uint64(n))
}

// Bytes returns a view of the bytes that is valid until the next change.
func (t *ByteString) Bytes(a *Arena) []byte {
	if t.long() {
		return a.View().Bytes(t.handle(), t.len()) // Unlike Arena.Bytes, it does not read the block's header.
	}
	return t[1 : 1+t[0]]
}

// Frozen is Bytes for a snapshot.
func (t *ByteString) Frozen(v View) []byte {
	if t.long() {
		return v.Bytes(t.handle(), t.len())
	}
	return t[1 : 1+t[0]]
}

// Set replaces the bytes with a copy of b, which must not alias t.
func (t *ByteString) Set(a *Arena, b []byte) {
	if t.long() {
		h := t.handle()
		if block := a.Bytes(h, 0); len(b) > maxShort && fits(len(b), cap(block)) && a.Writable(h) {
			copy(block[:len(b)], b)
			t.setLong(h, len(b))
			return
		}
		a.Free(h)
	}
	t.Init(a, b, len(b))
}

// fits reports whether n bytes fit into a block without wasting most of it.
func fits(n, block int) bool { return n <= block && block <= 4*n+64 }

// Init stores a copy of b in t, which must own no memory. If b needs a block, the block has a
// capacity of at least room bytes.
func (t *ByteString) Init(a *Arena, b []byte, room int) {
	if len(b) <= maxShort {
		t[0] = byte(len(b))
		copy(t[1:], b)
		return
	}
	h := a.Alloc(max(room, len(b)))
	copy(a.Bytes(h, len(b)), b)
	t.setLong(h, len(b))
}

// Open returns the bytes as a slice that may be changed, and appended to
// within its capacity; Close must follow.
func (t *ByteString) Open(a *Arena) []byte {
	if !t.long() {
		return t[1 : 1+t[0] : ByteStringSize]
	}
	h, n := t.handle(), t.len()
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
	switch {
	case !t.long() && sameStart(b, t[1:]):
		t[0] = byte(len(b))
	case t.long() && sameStart(b, a.Bytes(t.handle(), t.len())):
		t.setLong(t.handle(), len(b))
	default:
		// b may point into the old block, so copy it before freeing that block.
		old, had := t.handle(), t.long()
		if len(b) <= maxShort {
			var short [maxShort]byte
			t[0] = byte(copy(short[:], b))
			copy(t[1:], short[:])
		} else {
			t.Init(a, b, len(b)+len(b)/2)
		}
		if had {
			a.Free(old)
		}
	}
}

func sameStart(a, b []byte) bool {
	return cap(a) > 0 && unsafe.SliceData(a) == unsafe.SliceData(b)
}

// Drop frees the block, if there is one.
func (t *ByteString) Drop(a *Arena) {
	if t.long() {
		a.Free(t.handle())
	}
}

// Span returns the bytes in the block, if there is one.
func (t *ByteString) Span() Span {
	if t.long() {
		return Span{Block: t.handle(), Len: t.len()}
	}
	return Span{}
}
