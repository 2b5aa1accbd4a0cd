//go:build invariants

package memory

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"unsafe"
)

func panicOf(f func()) (text string) {
	defer func() { text = fmt.Sprint(recover()) }()
	f()
	return ""
}

func TestInvariantsDetectMisuse(t *testing.T) {
	overrun := func(a *Arena, h Handle) { clear(unsafe.Slice((*byte)(a.At(h)), 40+headerBytes)) }
	for _, c := range []struct {
		name, want string
		misuse     func(a *Arena, h Handle) // The block has exactly 40 bytes.
	}{
		{"double free", "Free of block", func(a *Arena, h Handle) { a.Free(h); a.Free(h) }},
		{"double free under a snapshot", "Free of block", func(a *Arena, h Handle) { a.Freeze(); a.Free(h); a.Free(h) }},
		{"Bytes after Free", "Bytes of block", func(a *Arena, h Handle) { a.Free(h); a.Bytes(h, 1) }},
		{"At after Free", "At of block", func(a *Arena, h Handle) { a.Free(h); a.At(h) }},
		{"Cap after Free", "Cap of block", func(a *Arena, h Handle) { a.Free(h); a.Cap(h) }},
		{"Writable after Free", "Writable of block", func(a *Arena, h Handle) { a.Free(h); a.Writable(h) }},
		{"zero handle", "not allocated", func(a *Arena, _ Handle) { a.At(0) }},
		{"handle inside a block", "not allocated", func(a *Arena, h Handle) { a.At(h + 1) }},
		{"handle outside the arena", "not allocated", func(a *Arena, _ Handle) { a.At(1 << 30) }},
		{"length", "which has 40 bytes", func(a *Arena, h Handle) { a.Bytes(h, 41) }},
		{"negative size", "Alloc of -1", func(a *Arena, _ Handle) { a.Alloc(-1) }},
		{"overrun", "overwritten", func(a *Arena, h Handle) { next := a.Alloc(8); overrun(a, h); a.At(next) }},
		{"overrun into a free block", "overwritten", func(a *Arena, h Handle) { a.Free(a.Alloc(8)); overrun(a, h); a.Alloc(8) }},
		{"write after Free", "written after", func(a *Arena, h Handle) { b := a.Bytes(h, 40); a.Free(h); b[39]++; a.Alloc(40) }},
		{"write to the link", "written after", func(a *Arena, h Handle) { b := a.Bytes(h, 40); a.Free(h); b[0]++; a.Alloc(40) }},
		{"recovered violation", "not allocated", func(a *Arena, _ Handle) { panicOf(func() { a.At(0) }); a.Freeze() }},
		{"length in a view", "which has 40 bytes", func(a *Arena, h Handle) { a.View().Bytes(h, 41) }},
		{"view of a freed block", "not in the view", func(a *Arena, h Handle) { a.Freeze(); a.Free(h); a.View().Bytes(h, 1) }},
		{"block freed before the snapshot", "not in the view", func(a *Arena, h Handle) { a.Freeze(); a.Free(h); a.Freeze().Bytes(h, 1) }},
		{"block newer than the snapshot", "not in the view", func(a *Arena, _ Handle) { a.Freeze().Bytes(a.Alloc(1), 1) }},
		{"read after Thaw", "has ended", func(a *Arena, h Handle) { v := a.Freeze(); a.Thaw(v); v.Bytes(h, 1) }},
		{"read after Close", "has ended", func(a *Arena, h Handle) { v := a.Freeze(); a.Close(); v.Bytes(h, 1) }},
		{"write under a snapshot", "changed under", func(a *Arena, h Handle) { v := a.Freeze(); a.Bytes(h, 9)[8]++; v.Bytes(h, 9) }},
		{"write to a range", "changed under", func(a *Arena, h Handle) { v := a.Freeze(); a.Bytes(h, 9)[8]++; v.Range(h, 8, 9) }},
		{"length of a span", "which has 40 bytes", func(a *Arena, h Handle) { a.View().TouchSpans([]Span{{Len: 41, Block: h}}) }},
		{"Touch after Free", "not in the view", func(a *Arena, h Handle) { a.Free(h); a.View().Touch([]Handle{h}, 1) }},
		{"double free of a run", "Free of a run", func(a *Arena, _ Handle) { a.pool.Free(a.runs[1]); a.pool.Free(a.runs[1]) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := NewPool(0)
			defer p.Close()
			a := NewArena(p)
			h := a.Alloc(40)
			if got := panicOf(func() { c.misuse(a, h) }); !strings.Contains(got, c.want) {
				t.Errorf("the panic is %q, want %q", got, c.want)
			}
		})
	}
}

func TestInvariantsPoisonUndefinedMemory(t *testing.T) {
	p := NewPool(0)
	defer p.Close()
	a := NewArena(p)
	h := a.Alloc(40)
	b := a.Bytes(h, 40)[2*linkBytes:]
	check := func(after string) {
		t.Helper()
		if bytes.Count(b, []byte{poison}) != len(b) {
			t.Errorf("after %s the block holds %x", after, b)
		}
		clear(b)
	}
	check("Alloc")
	a.Free(h)
	check("Free")
	a.Close()
	check("Close")
}
