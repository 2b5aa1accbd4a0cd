package operator

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/heap"
)

// This file serves an operator whose store keeps keys in their order of arrival; see heap.Options.Logged.

// CanLog reports whether DeclareStates may set States.Logged. A log can neither be evicted to a tier nor forget a key.
func (k *Keyed) CanLog() bool {
	isOpen := k.Context != nil // The factory also calls DeclareStates, on an operator that never opens.
	return isOpen && k.Context.Tier == nil && k.factory.Forgets[0] == nil
}

// Revise takes the place of BeginBatch and EndBatch. It calls fn for each record, which must not emit.
func (k *Keyed) Revise(rows *stage.Rows, fn heap.Reviser) error {
	k.requireIntact()
	k.Count(rows, rows.Times)
	return k.main.revise(rows.Keys, rows.Hashes, fn)
}

// TrimLogs is that of the store.
func (k *Keyed) TrimLogs(records int, overtaken int64) error {
	k.requireIntact()
	return k.main.TrimLogs(records, overtaken)
}
