package entry

import "github.com/weirstream/weir/internal/state/memory"

// Patcher encodes the changes of a large map instead of all of its entries. Changes are recorded
// only if Cursor.Snapshots is set.
//
// since is the number of a snapshot. The changes since it are those made while *Cursor.Snapshots
// was at least since. A value that Field.Load has read counts as the value of the newest snapshot,
// and the removal of the entries that Load found expired counts as a change.
//
// The field must be present. Like Field.Append, the methods may run outside the stage's goroutine,
// on a copy of the entry.
type Patcher interface {
	// Changes returns an upper bound of the number of changed entries, and the number of all
	// entries. Both are 0 if the map is not large. They are equal if the changes are not known.
	Changes(p Ptr, v memory.View, since uint32) (changed, total int)
	// AppendPatch appends a patch (see snapshot.MapPatches) that turns the value of the snapshot
	// since, and any later value, into the present value. Changes must have returned
	// changed < total.
	AppendPatch(dst []byte, p Ptr, v memory.View, since uint32) []byte
}

// CanPatch reports whether the field is present and its changes since a snapshot can be encoded as
// a patch.
func (f *Field) CanPatch(p Ptr, v memory.View, since uint32) bool {
	changed, total := f.Changes(p, v, since)
	return changed < total
}

// Changes is Patcher.Changes for any field. It returns zeros if the field is absent or has no
// Patcher.
func (f *Field) Changes(p Ptr, v memory.View, since uint32) (changed, total int) {
	if f.Patcher == nil || !f.Has(p) {
		return 0, 0
	}
	return f.Patcher.Changes(p, v, since)
}
