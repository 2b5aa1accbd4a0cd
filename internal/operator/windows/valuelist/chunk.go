package valuelist

import (
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// A list of minMapped bytes takes its further chunks from a mapping of its own, which takes at least that much.
// On the Go heap, large lists would raise the collector's threshold by their size, and cause many misses of the TLB.
const minMapped = 2 << 20

// chunk is the memory of some blocks.
type chunk struct {
	bytes []byte
	// shared is true if a frozen list may read the chunk.
	shared bool
	// users is nil for a chunk on the Go heap. Otherwise it counts the lists that have the chunk.
	users *atomic.Int32
}

// mapping is the memory that a list and its frozen lists have outside the Go heap. It is not part of the job's pool,
// because the owner of a list counts it as a memory.Loan.
type mapping struct {
	pool *memory.Pool
	// users counts the lists.
	users atomic.Int32
}

// newChunk returns a chunk that is aligned for words. size is a multiple of their size.
func (l *List) newChunk(size int) chunk {
	if l.mapping == nil && l.size >= minMapped {
		l.mapping = &mapping{pool: memory.NewPool(0)}
		l.mapping.users.Store(1)
	}
	if l.mapping != nil {
		if bytes, err := l.mapping.pool.Alloc(size); err == nil { // If the system refuses, the Go heap may have room.
			c := chunk{bytes: bytes, users: new(atomic.Int32)}
			c.users.Store(1)
			return c
		}
	}
	words := make([]uintptr, size/int(wordSize))
	return chunk{bytes: unsafe.Slice((*byte)(unsafe.Pointer(&words[0])), size)}
}

// own replaces a shared chunk with a copy, unless its frozen lists are known to have ended.
func (l *List) own(c *chunk) {
	if c.users != nil && c.users.Load() == 1 {
		c.shared = false
		return
	}
	old := *c
	*c = l.newChunk(len(old.bytes))
	copy(c.bytes, old.bytes)
	l.release(old)
}

// release ends the list's use of a chunk.
func (l *List) release(c chunk) {
	if c.users != nil && c.users.Add(-1) == 0 {
		l.mapping.pool.Free(c.bytes)
	}
}

// Freeze returns a list that later changes of l do not affect. It copies no value. The caller must clear the result.
func (l *List) Freeze() *List {
	frozen := &List{typ: l.typ, mapping: l.mapping, size: l.size, chunks: make([]chunk, len(l.chunks))}
	if l.mapping != nil {
		l.mapping.users.Add(1)
	}
	for i := range l.chunks {
		c := &l.chunks[i]
		c.shared = true
		if c.users != nil {
			c.users.Add(1)
		}
		frozen.chunks[i] = *c
	}
	return frozen
}

// Clear removes all values, and frees the memory that no other list reads.
func (l *List) Clear() {
	for _, c := range l.chunks {
		l.release(c)
	}
	if m := l.mapping; m != nil && m.users.Add(-1) == 0 {
		_ = m.pool.Close() // The system refuses only to unmap an invalid range.
	}
	*l = List{typ: l.typ}
}
