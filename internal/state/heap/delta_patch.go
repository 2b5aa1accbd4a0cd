package heap

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// A delta holds a patch instead of a large map if the map's log reaches back to the delta's
// earlier snapshot. The patch is applied to the map in the chain's earlier files. So every change of
// a large map must mark its entry as changed, even the removal of expired entries.

// HasPatches reports whether EncodeDelta may write sections of kind snapshot.MapPatchKind.
func (f *Frozen) HasPatches() bool { return f.largeMaps }

// patches writes the changes since a snapshot of the collected entries whose field can be patched.
func (f *Frozen) patches(field *entry.Field, st snapshot.State, since uint32, w GroupWriter) error {
	s := f.scratch
	words := int(f.core.size / 8)
	count := 0
	s.data = s.data[:0]
	for i := 0; i < len(s.entries); i += words {
		if e := entry.Ptr(unsafe.Pointer(&s.entries[i])); field.CanPatch(e, f.view, since) {
			s.value = field.Patcher.AppendPatch(s.value[:0], e, f.view, since)
			s.data = snapshot.AppendItem(f.appendKey(s.data, e), 0, s.value)
			count++
		}
	}
	if count == 0 {
		return nil
	}
	st.Kind = snapshot.MapPatchKind
	return w.Section(st, count, s.data)
}

// markExpired marks an entry as changed if a large map of it has lost expired entries since the
// last snapshot. It must be preserved.
func (c *core) markExpired(p entry.Ptr) {
	if !c.delta.on || !c.cur.LargeMaps || c.entryChangedSince(p, c.seq) {
		return
	}
	for _, f := range c.maps {
		if changed, _ := f.Changes(p, c.arena.View(), c.seq); changed > 0 {
			c.delta.touched = c.seq
			c.markChanged(p)
		}
	}
}
