package avroplan

import (
	"math"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// Decoder decodes many values for one goroutine. Consecutive values take their pointer-free parts
// from the same block, so that most values need no allocation and no measuring. Parts never overlap
// and blocks are never reused, so each value belongs to the caller. A Decoder must not be copied.
type Decoder struct {
	plan *Plan
	// free is the unused part of the current block.
	free arena
}

// NewDecoder returns a decoder for the type of p.
func (p *Plan) NewDecoder() *Decoder { return &Decoder{plan: p} }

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
