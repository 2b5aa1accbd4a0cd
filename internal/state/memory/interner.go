package memory

import (
	"bytes"
	"hash/maphash"
	"math"
	"unsafe"
)

// Interner stores each distinct string of bytes once, in a block that counts its users. All its memory is in one arena,
// whose owner makes the calls. The zero value is empty, and an empty Interner owns no memory.
type Interner struct {
	// buckets holds the first block of each chain. There are at least as many chains as blocks.
	buckets Handle
	blocks  int
	seed    maphash.Seed
}

// interned is the start of a block, and precedes the bytes. A snapshot reads only length and the bytes, which never
// change.
type interned struct {
	// users stays at its maximum once it has reached it.
	users  uint32
	next   Handle
	length uint32
}

const (
	internedSize = int(unsafe.Sizeof(interned{}))
	lengthOffset = int(unsafe.Offsetof(interned{}.length))
	handleSize   = int(unsafe.Sizeof(Handle(0)))
)

// Interned returns the bytes of a result of Interner.Add.
func (v View) Interned(h Handle) []byte {
	length := *(*uint32)(unsafe.Pointer(&v.Range(h, lengthOffset, internedSize)[0]))
	return v.Range(h, internedSize, internedSize+int(length))
}

func (a *Arena) interned(h Handle) *interned { return (*interned)(a.At(h)) }

func (in *Interner) chains(a *Arena) []Handle {
	if in.buckets == 0 {
		return nil
	}
	return unsafe.Slice((*Handle)(a.At(in.buckets)), a.Cap(in.buckets)/handleSize)
}

func (in *Interner) chainOf(a *Arena, b []byte) *Handle {
	chains := in.chains(a)
	// The number of chains is no power of two, so 32 bits of the hash are scaled to it.
	return &chains[maphash.Bytes(in.seed, b)>>32*uint64(len(chains))>>32]
}

// Add returns the block that holds b, and counts one more user.
func (in *Interner) Add(a *Arena, b []byte) Handle {
	if in.blocks == len(in.chains(a)) {
		in.rehash(a)
	}
	chain := in.chainOf(a, b)
	for h := *chain; h != 0; h = a.interned(h).next {
		if bytes.Equal(a.View().Interned(h), b) {
			a.interned(h).users = min(a.interned(h).users, math.MaxUint32-1) + 1
			return h
		}
	}
	length := a.Length32("a key", len(b))
	h := a.Alloc(internedSize + len(b))
	*a.interned(h) = interned{users: 1, next: *chain, length: length}
	copy(a.Bytes(h, internedSize+len(b))[internedSize:], b)
	*chain = h
	in.blocks++
	return h
}

// Remove undoes one Add.
func (in *Interner) Remove(a *Arena, h Handle) {
	block := a.interned(h)
	if block.users < math.MaxUint32 {
		block.users--
	}
	if block.users > 0 {
		return
	}
	link := in.chainOf(a, a.View().Interned(h))
	for *link != h {
		link = &a.interned(*link).next
	}
	*link = block.next
	a.Free(h)
	in.blocks--
	if in.blocks == 0 {
		a.Free(in.buckets)
		in.buckets = 0
	}
}

// rehash makes twice as many chains as there are blocks.
func (in *Interner) rehash(a *Arena) {
	old := in.buckets
	chains := in.chains(a)
	in.buckets = a.Alloc(2 * in.blocks * handleSize)
	in.seed = maphash.MakeSeed()
	clear(in.chains(a))
	for _, h := range chains {
		for h != 0 {
			chain := in.chainOf(a, a.View().Interned(h))
			block := a.interned(h)
			next := block.next
			block.next = *chain
			*chain = h
			h = next
		}
	}
	a.Free(old)
}
