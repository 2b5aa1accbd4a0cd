package splitreader

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// The memory layouts of a Batch and an Output do not depend on the type of their records.
type (
	anyBatch  = Batch[erased.Opaque]
	anyOutput = connector.Output[erased.Opaque]
)

// checkBatch rejects a malformed batch, which would otherwise lose records or fail far from its cause.
func checkBatch(b *anyBatch) error {
	switch n := len(b.Vals); {
	case b.Split == "" && (n > 0 || b.Finished || len(b.bad) > 0):
		return fmt.Errorf("a SplitReader fetched %d records without naming their split; set Batch.Split", n)
	case len(b.Times) != n || len(b.Ends) != 0 && len(b.Ends) != n:
		return fmt.Errorf("a SplitReader fetched %d records of split %s with %d timestamps and %d ends; give Vals, Times and Ends the same length, or use Batch.Append", n, b.Split, len(b.Times), len(b.Ends))
	}
	return nil
}

// isBlank reports whether a fetch has only named its split. Its End of 0 is then not a position: a split at offset 10
// whose server had nothing new must not return to its beginning.
func isBlank(b *anyBatch) bool {
	return len(b.Vals) == 0 && len(b.bad) == 0 && b.End == 0 && b.Epoch == 0
}

// maxKept is the largest capacity, in records, that a recycled batch retains.
const maxKept = 16 << 10

// resetBatch empties a batch. It clears the whole capacity of Vals, because the slice may have been
// swapped with an Output's slice that still references old values.
func resetBatch(b *anyBatch, elements *erased.Type) {
	if cap(b.Vals) > maxKept {
		*b = anyBatch{}
		return
	}
	elements.ClearRange(erased.SliceOf(b.Vals), 0, cap(b.Vals))
	*b = anyBatch{Vals: b.Vals[:0], Times: b.Times[:0], Ends: b.Ends[:0]}
}

// cutBatch returns the index at which the next emission ends, if the output has room for that many
// records.
func cutBatch(b *anyBatch, room int) int {
	n := len(b.Vals)
	if len(b.Ends) == 0 || n-b.emitted <= room {
		return n
	}
	at := b.emitted + max(room, 1)
	for at < n && b.Ends[at] == b.Ends[at-1] {
		at++
	}
	return at
}

// copyRecords appends the records of b between two different indexes to out.
func copyRecords(out *anyOutput, b *anyBatch, from, to int, records *erased.Type) {
	part := records.Sub(erased.SliceOf(b.Vals), from, to)
	records.AppendAll(records.SliceVariable(&out.Vals), part)
	out.Times = append(out.Times, b.Times[from:to]...)
}
