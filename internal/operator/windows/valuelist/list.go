package valuelist

import (
	"bytes"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// Blocks are cut from chunks, which are also the unit of copying after Freeze. Chunks grow from minChunk to maxChunk
	// bytes, so that a short list stays small. A larger block has a chunk of its own.
	minChunk, maxChunk = 512, 32 << 10
	// Get copies strings to buffers of copyBuffer bytes, so that most calls allocate nothing.
	copyBuffer = 4 << 10
)

// Handle locates a value in a list. It has no pointers, and the zero Handle stands for no value.
type Handle struct {
	// chunk is the index of the chunk plus 1.
	chunk uint32
	// size is 0 if the block is a whole chunk of more than maxChunk bytes.
	offset, size uint16
}

// List holds values until Clear, which its owner must call.
type List struct {
	typ    *Type
	chunks []chunk
	// mapping is nil while the list is small.
	mapping *mapping
	// size is the length of all chunks, and free is that of the unused end of the last.
	size, free int
	// largest is the result of Largest.
	largest int
	// copies is the unused end of the current buffer of Get.
	copies []byte
}

// New returns an empty list.
func New(t *Type) *List { return &List{typ: t} }

func (l *List) block(h Handle) []byte {
	all := l.chunks[h.chunk-1].bytes
	if h.size == 0 {
		return all
	}
	return all[h.offset:][:h.size]
}

// Get assigns a value to *to. Its strings share a small buffer with those of other calls.
func (l *List) Get(h Handle, to erased.Ref) {
	block := l.block(h)
	text := l.typ.textOf(block)
	if len(text) > len(l.copies) {
		l.copies = make([]byte, max(len(text), copyBuffer))
	}
	n := copy(l.copies, text)
	l.typ.read(to, block, l.copies[:n])
	l.copies = l.copies[n:]
}

// Copy returns a new variable with a value, which shares memory with no other.
func (l *List) Copy(h Handle) erased.Ref {
	block, v := l.block(h), l.typ.New()
	l.typ.read(v, block, bytes.Clone(l.typ.textOf(block)))
	return v
}

// View is Get without a copy. The strings are valid until the next Set or Clear. The caller must
// clear *to before that, because its pointers may lead outside the Go heap.
func (l *List) View(h Handle, to erased.Ref) {
	block := l.block(h)
	l.typ.read(to, block, l.typ.textOf(block))
}

// Set replaces the value at *h with *from, or adds it if *h is zero. It changes *h if the value needs a new block.
func (l *List) Set(h *Handle, from erased.Ref) {
	size := l.typ.sizeOf(from)
	l.largest = max(l.largest, size)
	switch {
	case h.chunk == 0: // The spare bytes are for strings whose lengths vary a little, such as numbers.
		*h = l.allocate(size + size/16)
	case size > len(l.block(*h)): // The old block stays unused. Such blocks add up to at most twice the new one.
		*h = l.allocate(size + size/2)
	}
	if c := &l.chunks[h.chunk-1]; c.shared {
		l.own(c)
	}
	l.typ.write(l.block(*h), from)
}

// allocate returns a new block of at least size bytes.
func (l *List) allocate(size int) Handle {
	const word = int(wordSize)
	size = (size + word - 1) / word * word
	if size > l.free {
		usual := min(max(l.size, minChunk), maxChunk)
		l.free = max(usual, size)
		l.size += l.free
		l.chunks = append(l.chunks, l.newChunk(l.free))
	}
	h := Handle{chunk: uint32(len(l.chunks))}
	if size <= maxChunk {
		h.offset = uint16(len(l.chunks[h.chunk-1].bytes) - l.free)
		h.size = uint16(size)
	}
	l.free -= size
	return h
}

// Prefetch starts to load a value into the CPU cache.
func (l *List) Prefetch(h Handle) {
	if h.size > 0 {
		memory.Prefetch([]uintptr{uintptr(unsafe.Pointer(&l.block(h)[0]))}, uintptr(h.size))
	}
}

// Footprint returns the bytes that the list may add to the process. The Go heap grows to twice its live size between
// collections, and on some systems a mapping is on that heap too.
func (l *List) Footprint() int { return 2 * l.size }

// Largest returns the greatest size in bytes that a value has had since Clear, with its strings.
func (l *List) Largest() int { return l.largest }
