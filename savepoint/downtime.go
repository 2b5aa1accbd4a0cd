package savepoint

import (
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// withDowntime returns op for a copy that is written at now. A restore measures the downtime from the time of its
// snapshot, so the copy must store the part that has already passed.
func (w *Writer) withDowntime(op snapshot.Operator, now int64) snapshot.Operator {
	if w.from == nil || !op.HasTTL() {
		return op
	}
	stopped := w.from.meta.Triggered
	downtimes := op.Downtimes(snapshot.Downtime{From: stopped, To: max(stopped, now)})
	op.Subtasks = slices.Clone(op.Subtasks)
	for i := range op.Subtasks {
		op.Subtasks[i].Downtimes = downtimes
	}
	return op
}
