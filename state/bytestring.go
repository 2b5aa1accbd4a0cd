package state

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// byteString is a variable-length string of bytes in state memory. Up to maxShort bytes are stored
// inline, and longer strings in an arena block. The zero value is empty and owns no memory.
//
//	byte 0       the length, or isLong
//	bytes 1-23   the bytes, if short
//	bytes 4-7    the handle, if long
//	bytes 8-15   the length, if long
type byteString [byteStringSize]byte

const (
	byteStringSize = 24
	maxShort       = byteStringSize - 1
	isLong         = 0xFF
)

func byteStringAt(p unsafe.Pointer) *byteString { return (*byteString)(p) }

func (t *byteString) long() bool            { return t[0] == isLong }
func (t *byteString) handle() memory.Handle { return memory.Handle(binary.NativeEndian.Uint32(t[4:])) }
func (t *byteString) len() int              { return int(binary.NativeEndian.Uint64(t[8:])) }

func (t *byteString) setLong(h memory.Handle, n int) {
	t[0] = isLong
	binary.NativeEndian.PutUint32(t[4:], uint32(h))
	binary.NativeEndian.PutUint64(t[8:], uint64(n))
}

// bytes returns a view of the bytes that is valid until the next change.
func (t *byteString) bytes(a *memory.Arena) []byte {
	if t.long() {
		return a.Bytes(t.handle(), t.len())
	}
	return t[1 : 1+t[0]]
}

// frozen is bytes for a snapshot.
func (t *byteString) frozen(v memory.View) []byte {
	if t.long() {
		return v.Bytes(t.handle(), t.len())
	}
	return t[1 : 1+t[0]]
}

// set replaces the bytes with a copy of b, which must not alias t.
func (t *byteString) set(a *memory.Arena, b []byte) {
	if t.long() {
		h := t.handle()
		if len(b) > maxShort && fits(len(b), a.Cap(h)) && a.Writable(h) {
			copy(a.Bytes(h, len(b)), b)
			t.setLong(h, len(b))
			return
		}
		a.Free(h)
	}
	t.init(a, b, len(b))
}

// fits reports whether n bytes fit into a block without wasting most of it.
func fits(n, block int) bool { return n <= block && block <= 4*n+64 }

// init stores a copy of b in t, which must own no memory. If b needs a block, the block has a
// capacity of at least room bytes.
func (t *byteString) init(a *memory.Arena, b []byte, room int) {
	if len(b) <= maxShort {
		t[0] = byte(len(b))
		copy(t[1:], b)
		return
	}
	h := a.Alloc(max(room, len(b)))
	copy(a.Bytes(h, len(b)), b)
	t.setLong(h, len(b))
}

// open returns the bytes as a slice that may be changed, and appended to
// within its capacity; close must follow.
func (t *byteString) open(a *memory.Arena) []byte {
	if !t.long() {
		return t[1 : 1+t[0] : byteStringSize]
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

// close stores b, the possibly modified or reallocated result of open.
func (t *byteString) close(a *memory.Arena, b []byte) {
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
			t.init(a, b, len(b)+len(b)/2)
		}
		if had {
			a.Free(old)
		}
	}
}

func sameStart(a, b []byte) bool {
	return cap(a) > 0 && unsafe.SliceData(a) == unsafe.SliceData(b)
}

// drop frees the block, if there is one.
func (t *byteString) drop(a *memory.Arena) {
	if t.long() {
		a.Free(t.handle())
	}
}

// span returns the bytes in the block, if there is one.
func (t *byteString) span() memory.Span {
	if t.long() {
		return memory.Span{Block: t.handle(), Len: t.len()}
	}
	return memory.Span{}
}
