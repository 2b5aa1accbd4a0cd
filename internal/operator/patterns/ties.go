package patterns

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/operator/timeline"
)

// hasTie reports whether the first two records have the same time.
func hasTie(waiting *timeline.Timeline) bool {
	if waiting.Len() < 2 {
		return false
	}
	first := waiting.First().Time
	return waiting.Next().Time == first
}

// matchAsArrived matches the stored records of a time in order of arrival.
func (o *matchOp) matchAsArrived(at int64) {
	waiting := o.waiting
	for id, it := (matcher.RecordID{Time: at}), waiting.First(); it != nil && it.Time == at; it = waiting.First() {
		v, err := waiting.Get(it)
		o.check(err)
		if o.err != nil {
			return
		}
		o.accept(v, waiting.Encoded(it), id)
		waiting.RemoveFirst()
		o.nextID(&id)
	}
}

// matchSorted matches the stored records of a time in the order of Pattern.BreakTies.
func (o *matchOp) matchSorted(at int64) {
	t := o.spec.stored.Type
	var records erased.Slice
	for it := o.waiting.First(); it != nil && it.Time == at; it = o.waiting.Next() {
		v, err := o.waiting.Get(it)
		o.check(err)
		if o.err != nil {
			return
		}
		t.Append(&records, v)
	}
	sorted := make([]erased.Ref, records.Len)
	for i := range sorted {
		sorted[i] = t.At(records, i)
	}
	slices.SortStableFunc(sorted, func(a, b erased.Ref) int { return o.typed.compare(o.spec.program.Compare, a, b) })
	id := matcher.RecordID{Time: at}
	for i := 0; i < len(sorted) && o.err == nil; i++ {
		o.accept(sorted[i], nil, id)
		o.nextID(&id)
	}
	o.waiting.RemoveThrough(at)
}

// nextID advances id to the next record with the same time.
func (o *matchOp) nextID(id *matcher.RecordID) {
	id.Index++
	if id.Index > math.MaxInt32 { // The next id would not fit a matcher.CaptureID.
		o.check(fmt.Errorf("more than %d records have the event time %s", math.MaxInt32, humanize.EventTime(id.Time)))
	}
}
