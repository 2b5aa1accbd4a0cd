package stage

import (
	"sync/atomic"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// TablePlan is the part that an operator takes when tables repeat their rows after a restore; see also
// Restore.RepeatRows. It is zero for a start from scratch.
type TablePlan struct {
	// Repeating is true if repeated or reloaded rows may reach the operator. In a Context it becomes false once
	// all of them have passed.
	Repeating bool
	// Keeps is true if the operator's results follow from stored rows that are not whole, and are not computed
	// again. The rows that it repeats are partial, and partial rows do not change its state.
	Keeps bool
	// Reloads is true if the operator stores source rows, and its source delivers them all again. It emits each
	// as it arrives.
	Reloads bool
	// AwaitsReload is true if only the end of the load follows the repeated rows, and a barrier may not.
	AwaitsReload bool
	// Rebuilds is true if the operator is computed again from empty state, so that it deletes no old results. Prunes is
	// true for an output after such an operator, which must delete the rows that are not repeated.
	Rebuilds, Prunes bool
	// SinksCurrent is true if the operator has its stored version, and no sink has received anything since the
	// snapshot.
	SinksCurrent bool
	// Rewound is true if even an exactly-once sink may hold other rows than the snapshot.
	Rewound bool

	// Stored is what the next snapshot stores. The operator updates Loss and Pending.
	Stored snapshot.Table
	// Recounts is true if the operator's functions run on all rows, so that Stored.SetAside becomes obsolete.
	Recounts bool
	// Allowance is the number of bad records that do not count towards the Limit while Repeating is true. The
	// subtasks of a process share it.
	Allowance *atomic.Int64
	// counted and excused are the numbers of the subtask's bad records beyond and within the allowance.
	counted, excused int64
}

// countBadRecord adds a record to the limit, unless it may be a row that was set aside before the restore.
func (c *Context) countBadRecord() error {
	if c.Table.Repeating && c.Table.Allowance.Add(-1) >= 0 {
		c.Table.excused++
		return nil
	}
	c.Table.counted++
	return c.Limit.Add(1)
}

// endRepeating notes that all repeated rows have passed the operator.
func (p *TablePlan) endRepeating() {
	if p.Repeating && p.Recounts {
		// The functions have run on all rows again, so this count replaces the restored one.
		p.Stored.SetAside = p.excused
	}
	p.Repeating = false
}

// atBarrier returns the subtask's part of snapshot.Operator.Table.
func (p *TablePlan) atBarrier() snapshot.Table {
	// Without a reload, the repeated rows precede every barrier.
	if !p.AwaitsReload {
		p.endRepeating()
	}
	stored := p.Stored
	// A negative number stands for snapshot.UnknownSetAside, and must stay unknown.
	if stored.SetAside >= 0 {
		stored.SetAside += p.counted
	}
	return stored
}
