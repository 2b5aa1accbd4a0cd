package state

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// mapPatcher is the entry.Patcher of a map state. It reads the log of tablelog.go.
type mapPatcher struct {
	*cell
	table *table
}

// frozenHead returns the directory of a map in pages, for a snapshot.
func frozenHead(s *slot, v memory.View) *directoryHead { return headOf(start(v.Bytes(s.entries, 1))) }

// Changes implements entry.Patcher.
func (m mapPatcher) Changes(p unsafe.Pointer, v memory.View, since uint32) (changed, total int) {
	s := (*slot)(m.f.At(p))
	if !s.paged() {
		return 0, 0
	}
	l := &frozenHead(s, v).log
	if total = int(s.count); l.from > since {
		return total, total
	}
	for log := l.bytes(v); len(log) > 0 && changed < total; changed++ {
		var r logRecord
		if log, r = cutRecord(log); r.interval < since {
			break
		}
	}
	return changed, total
}

// AppendPatch implements entry.Patcher.
func (m mapPatcher) AppendPatch(dst []byte, p unsafe.Pointer, v memory.View, since uint32) []byte {
	s, t := (*slot)(m.f.At(p)), m.table
	head := frozenHead(s, v)
	var written []uint32
	var removed [][]byte
	for log := head.log.bytes(v); len(log) > 0; {
		var r logRecord
		if log, r = cutRecord(log); r.interval < since {
			break
		}
		if r.key != nil {
			removed = append(removed, r.key)
		} else if r.position < s.count {
			written = append(written, r.position)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(m.place.format.Size))
	dst = binary.AppendUvarint(dst, uint64(len(removed)))
	for _, key := range removed {
		dst = append(dst, key...)
	}
	slices.Sort(written)
	written = slices.Compact(written)
	dst = binary.AppendUvarint(dst, uint64(len(written)))
	for _, i := range written {
		first := start(v.Bytes(*page(unsafe.Pointer(head), int(i>>t.pageShift)), 1))
		dst = t.appendEntry(dst, unsafe.Add(first, uintptr(int(i)&(t.perPage()-1))*t.stride), &m.place, v)
	}
	return dst
}

// loaded starts the log of a map in pages that was just loaded from n encoded entries, which must
// be well formed. timed is true if they carry times. The stored map still has the entries that had
// expired at now, so their removal is logged.
func (m mapPatcher) loaded(s *slot, a *memory.Arena, entries []byte, n int, timed bool, now int64) {
	t := m.table
	if t.cur.Snapshots == nil {
		return
	}
	logOf(s, a).from = t.interval()
	if !timed || n == int(s.count) {
		return
	}
	for len(entries) > 0 && t.logs(s, a) {
		at, key := int64(binary.LittleEndian.Uint64(entries)), entries[timeSize:]
		_, value, _ := snapshot.Item(key, t.keyBytes)
		_, entries, _ = snapshot.Item(value, m.place.format.Size)
		if m.expiredAt(at, now) {
			t.logRemoval(s, a, key[:len(key)-len(value)])
		}
	}
}

// appendEntry appends an entry for a snapshot: its time with TTL, its key and its value.
func (t *table) appendEntry(dst []byte, e unsafe.Pointer, values *placement, v memory.View) []byte {
	if t.timed {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(*timeAt(e)))
	}
	return values.appendItem(t.appendKey(dst, e, v), unsafe.Add(e, t.val), v)
}

// appendKey appends the key of an entry as an item.
func (t *table) appendKey(dst []byte, e unsafe.Pointer, v memory.View) []byte {
	switch at := unsafe.Add(e, t.key); {
	case t.word:
		return binary.LittleEndian.AppendUint64(dst, *(*uint64)(at))[:len(dst)+t.keyBytes]
	case t.keyBytes > 0:
		return append(dst, unsafe.Slice((*byte)(at), t.keyBytes)...)
	default:
		return snapshot.AppendItem(dst, 0, byteStringAt(at).frozen(v))
	}
}
