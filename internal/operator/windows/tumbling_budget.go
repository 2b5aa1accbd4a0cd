package windows

// This file keeps the Go values of tumbling windows within the memory budget. With lsm, the kit also counts them
// against the memory of the tier; see LogSize.

import (
	"math"
	"sync/atomic"

	"github.com/weirstream/weir/internal/state/memory"
)

// maxValueSize is the size in bytes up to which an accumulator with its strings is small. Only the store enforces the
// limit on the size of a value, and checks its memory within a batch.
const maxValueSize = 4 << 10

// valueBudget is the account of a subtask's Go values.
type valueBudget struct {
	loan *memory.Loan
	// frozen is the footprint of the values that pending snapshots hold. Their goroutines reduce it.
	frozen atomic.Int64
	// recalled is the last result of loan.IsRecalled.
	recalled bool
	// A new window gets a table only if the store has at most maxKeys keys. Otherwise a job whose values never fit
	// would pause to move them in each window.
	maxKeys int
}

func newValueBudget(loan *memory.Loan) *valueBudget {
	return &valueBudget{loan: loan, maxKeys: math.MaxInt}
}

// allowsTable reports whether a new window may have a table. b is nil if tables have no Go values.
func (b *valueBudget) allowsTable(keysInStore int) bool {
	return b == nil || !b.recalled && keysInStore <= b.maxKeys
}

// measureValues returns the footprint of the Go values in all tables, and the size of the largest.
func (w *tumbling) measureValues() (bytes, largest int) {
	for _, t := range w.open {
		if t.values != nil {
			bytes += t.values.Footprint()
			largest = max(largest, t.values.Largest())
		}
	}
	return bytes, largest
}

// tableBytes returns the memory of the tables without their Go values. It is part of the loan, because a move
// needs room for a second copy of each key.
func (w *tumbling) tableBytes() (bytes int64) {
	for _, t := range w.open {
		bytes += t.Footprint()
	}
	for _, t := range w.spare {
		bytes += t.Footprint()
	}
	return bytes
}

// fitValues counts the Go values, and moves them to the store if memory is short. No batch may be in progress.
func (o *paneOp) fitValues() error {
	w := o.tumbling
	if w == nil || w.budget == nil {
		return nil
	}
	b := w.budget
	bytes, largest := w.measureValues()
	tooLarge := !b.loan.Set(int64(bytes)+b.frozen.Load(), w.tableBytes()) || largest > maxValueSize
	b.recalled = b.loan.IsRecalled()
	hasTables := len(w.open)+len(w.spare) > 0
	// The pool may have filled while the subtask had no input. A move needs both forms at once and would then fail the
	// job, so the values stay until their windows fire.
	followsRecall := b.recalled && b.loan.HasRoomToMove()
	if !hasTables || !tooLarge && !followsRecall {
		return nil
	}
	reason := "half of state.backend.heap.memory is in use"
	if tooLarge {
		reason = "its accumulators are too large to stay decoded"
	}
	if err := o.EmptyByTime(reason); err != nil {
		return err
	}
	if tooLarge {
		b.maxKeys = o.Len() / 2
	}
	b.loan.Set(b.frozen.Load(), 0)
	return nil
}
