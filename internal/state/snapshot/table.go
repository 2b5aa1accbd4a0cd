package snapshot

// Table is what a restore must know about an operator before it computes tables again.
type Table struct {
	// Loss is zero if the stored rows are whole.
	Loss RowLoss `json:"loss,omitzero"`
	// Pending is true if the operator was waiting for the end of a reload, and has yet to emit all its rows.
	Pending bool `json:"pending,omitempty"`
	// SetAside is at least the number of the current rows that the operator has set aside, or UnknownSetAside.
	SetAside int64 `json:"set_aside,omitempty"`
}

// UnknownSetAside replaces a number that an earlier release has not stored. Every negative number has that meaning.
const UnknownSetAside = -1

// RowLoss describes how stored rows differ from the rows that have arrived.
type RowLoss struct {
	// Cause is a human-readable clause. It is empty if the rows are whole.
	Cause string `json:"cause"`
	// Lasting is true if storing the rows again would have the same effect.
	Lasting bool `json:"lasting,omitempty"`
}

// Worse returns the loss that is harder to repair, or l if there is no difference.
func (l RowLoss) Worse(other RowLoss) RowLoss {
	if l.Cause == "" || other.Lasting && !l.Lasting {
		return other
	}
	return l
}

// MergeTables combines the parts of two subtasks without changing them. Either may be nil.
func MergeTables(a, b *Table) *Table {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	merged := &Table{Loss: a.Loss.Worse(b.Loss), Pending: a.Pending || b.Pending, SetAside: a.SetAside + b.SetAside}
	if a.SetAside < 0 || b.SetAside < 0 {
		merged.SetAside = UnknownSetAside
	}
	return merged
}
