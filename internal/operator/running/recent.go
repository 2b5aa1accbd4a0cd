package running

import (
	"math/bits"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
)

const (
	// With recentSlots, a key that has a third of the records finds its value about 19 times in 20.
	recentSlots = 32
	// maxRecentSize is the size of the largest type whose values are kept.
	maxRecentSize = 512
)

// recentValues keeps the values that the current batch has stored last, so that a frequent key need not decode its
// value for each record. The state always has the values too. The hash of a key selects its slot.
type recentValues struct {
	_      stage.Padding
	typ    *erased.Type
	values erased.Slice
	// entries has the entry of each value's key, or nil. They are valid while Keyed.BoundFrom returns boundFrom.
	entries   [recentSlots]entry.Ptr
	boundFrom int
	// used has a bit for each slot that the batch has used.
	used uint32
	_    stage.Padding
}

// useLatest is called by a fold whose state is one value of a type, and whose add leaves the stored value in latest.
// Values are kept only if decoding would give the same, so no result depends on the batches.
func (e *env) useLatest(typ *anycodec.Type) {
	e.latest = typ.NewPadded()
	if typ.Size <= maxRecentSize && cell.ReadsBackVerbatim((*cell.Registry)(e.registry), typ, cell.Collect(e.options)) {
		e.recent = &recentValues{typ: typ.Type, values: typ.Make(recentSlots)}
		e.recent.values.Len = recentSlots
	}
}

// find returns the variable for the value of the current key, and reports whether it holds that value. The caller may
// change the variable.
func (r *recentValues) find(op *operator.Keyed, hash uint32) (v erased.Ref, found bool) {
	if from := op.BoundFrom(); from != r.boundFrom {
		r.boundFrom = from
		clear(r.entries[:])
	}
	slot := hash % recentSlots
	r.used |= 1 << slot
	found = r.entries[slot] == op.Cursor.P
	r.entries[slot] = nil
	return r.typ.At(r.values, int(slot)), found
}

// keep follows find once the variable and the state have the same value.
func (r *recentValues) keep(op *operator.Keyed, hash uint32) {
	r.entries[hash%recentSlots] = op.Cursor.P
}

// clear ends a batch. It drops the values, which could keep large strings alive.
func (r *recentValues) clear() {
	for ; r.used != 0; r.used &= r.used - 1 {
		slot := bits.TrailingZeros32(r.used)
		r.entries[slot] = nil
		r.typ.Clear(r.typ.At(r.values, slot))
	}
}
