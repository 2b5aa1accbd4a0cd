package tables

import (
	"cmp"
	"unsafe"

	"github.com/weirstream/weir/state"
)

const distinctState = "distinct"

// bag is the retract.Bag of the current group. Like the group's total, it is valid only within one run.
type bag struct {
	// counts holds the number of rows for each value, if declared is true.
	counts   state.Map[string, int64]
	declared bool
	// err is the first error of Count, which must fail the operator.
	err error
}

func (b *bag) declare(r *state.Registry) {
	b.counts, b.declared = state.MapIn[string, int64](r, distinctState), true
}

func (b *bag) Count(value []byte, delta int64) int64 {
	key := unsafe.String(unsafe.SliceData(value), len(value)) // The map stores a copy.
	n, _, err := b.counts.Get(key)
	n += delta
	switch {
	case err != nil:
	case n == 0:
		err = b.counts.Remove(key)
	default:
		err = b.counts.Put(key, n)
	}
	b.err = cmp.Or(b.err, err)
	return n
}

func (b *bag) clear() error {
	if !b.declared {
		return nil
	}
	return b.counts.Clear()
}
