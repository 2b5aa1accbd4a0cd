package cell

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// mapPatcher is the entry.Patcher of a map state. It reads the change log of package hashmap.
type mapPatcher struct {
	*cell
	maps *hashmap.Maps
}

// Changes implements entry.Patcher.
func (m mapPatcher) Changes(p entry.Ptr, v memory.View, since uint32) (changed, total int) {
	return (*hashmap.Slot)(m.Field.At(p)).Changes(v, since)
}

// AppendPatch implements entry.Patcher.
func (m mapPatcher) AppendPatch(dst []byte, p entry.Ptr, v memory.View, since uint32) []byte {
	s, t := (*hashmap.Slot)(m.Field.At(p)), m.maps
	removed, written := s.Changed(v, since)
	dst = binary.AppendUvarint(dst, uint64(m.Place.Format.Size))
	dst = binary.AppendUvarint(dst, uint64(len(removed)))
	for _, key := range removed {
		dst = append(dst, key...)
	}
	dst = binary.AppendUvarint(dst, uint64(len(written)))
	for _, i := range written {
		dst = appendEntry(dst, t, t.FrozenAt(s, v, int(i)), &m.Place, v)
	}
	return dst
}

// loaded starts the log of a map in pages that was just loaded from n encoded entries, which must
// be well formed. timed is true if they carry times. The stored map still has the entries that had
// expired at now, so their removal is logged.
func (m mapPatcher) loaded(s *hashmap.Slot, a *memory.Arena, entries []byte, n int, timed bool, now int64) {
	t := m.maps
	if !t.StartLog(s, a) || !timed || n == int(s.Count) {
		return
	}
	for len(entries) > 0 && t.Logs(s, a) {
		at, key := int64(binary.LittleEndian.Uint64(entries)), entries[timeSize:]
		_, value, _ := snapshot.Item(key, t.KeyBytes)
		_, entries, _ = snapshot.Item(value, m.Place.Format.Size)
		if m.expiredAt(at, now) {
			t.LogRemoval(s, a, key[:len(key)-len(value)])
		}
	}
}

// appendEntry appends an entry for a snapshot: its time with TTL, its key and its value.
func appendEntry(dst []byte, t *hashmap.Maps, e unsafe.Pointer, values *Placement, v memory.View) []byte {
	if t.Timed {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(*TimeAt(e)))
	}
	return values.appendItem(t.AppendKey(dst, e, v), unsafe.Add(e, t.ValueOffset), v)
}
