package avroplan

import (
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// Decoder decodes many values for one goroutine. Consecutive values take their pointer-free parts
// from the same block, so that most values need no allocation and no measuring. Parts never overlap
// and blocks are never reused, so each value belongs to the caller. A Decoder must not be copied.
type Decoder struct {
	plan *Plan
	// copiesWhole is true if one copy of a short encoding holds all strings of its value.
	copiesWhole bool
	// free is the unused part of the current block.
	free arena
}

// NewDecoder returns a decoder for the type of p.
func (p *Plan) NewDecoder() *Decoder { return &Decoder{plan: p, copiesWhole: p.root.isMostlyStrings()} }

// isMostlyStrings reports whether one copy of a value's encoding is faster than a copy of each string, and takes little
// more memory.
func (p *program) isMostlyStrings() bool {
	const othersPerString = 3
	strings := 0
	for _, s := range p.steps {
		switch {
		case s.op == opString:
			strings++
		case s.op > opFloat64: // The part may be large.
			return false
		}
	}
	return strings > 1 && len(p.steps)-strings <= othersPerString*strings
}

// Decode has the contract of Plan.Decode.
func (d *Decoder) Decode(src []byte, to erased.Ref) bool {
	v := to.Raw(d.plan.root.typ)
	// The fields are copied one by one, because a wide load stalls on the narrow stores before it.
	var r reader
	r.src = src
	r.block = d.free.block
	r.low = d.free.low
	r.high = d.free.high
	r.expected = math.MaxInt
	d.free.high = d.free.low // An unmarshaler could use d again, or panic, while r holds the block.
	if d.copiesWhole && len(src) > 0 && len(src) <= maxBlock {
		r.copied = unsafe.Pointer(r.cloneWhole(src))
	}
	var end int
	if d.plan.onHeap {
		end = r.readOnHeap(d.plan.root, v)
	} else {
		end = r.read(d.plan.root, 0, v, 0)
	}
	d.free.block = r.block
	d.free.low = r.low
	d.free.high = r.high
	return end == len(src)
}
