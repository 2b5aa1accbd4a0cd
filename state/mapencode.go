package state

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// mapEntries encodes the entries that a map has in memory.
type mapEntries struct {
	*cell
	table *table
	plain bool
}

// appendTo encodes a map: the count, then per entry its time with TTL, its key and its value.
func (m mapEntries) appendTo(dst []byte, p unsafe.Pointer, v memory.View) ([]byte, error) {
	w := snapshot.PieceWriter{Buf: binary.AppendUvarint(dst, uint64((*slot)(m.f.At(p)).count))}
	m.write(&w, p, v)
	return w.Buf, nil
}

// write implements entry.Collection.Write.
func (m mapEntries) write(w *snapshot.PieceWriter, p unsafe.Pointer, v memory.View) {
	t := m.table
	t.runs((*slot)(m.f.At(p)), v, func(entries []byte) {
		if m.plain {
			w.Buf = append(w.Buf, entries...)
			w.Added(len(entries) / int(t.stride))
			return
		}
		for i := 0; len(entries) > 0; i, entries = i+1, entries[t.stride:] {
			if t.release != nil && i%touchedEntries == 0 {
				m.touch(entries, v)
			}
			w.Buf = t.appendEntry(w.Buf, start(entries), &m.place, v)
			w.Added(1)
		}
	})
}

// touchedEntries is the number of entries whose blocks are prefetched together.
const touchedEntries = 32

// touch prefetches the blocks of the first entries. The blocks of a map are scattered over the arena.
func (m mapEntries) touch(entries []byte, v memory.View) {
	t := m.table
	spans := make([]memory.Span, 0, 2*touchedEntries)
	for i := 0; i < touchedEntries && len(entries) > 0; i, entries = i+1, entries[t.stride:] {
		if t.keyBytes == 0 {
			spans = append(spans, byteStringAt(start(entries[t.key:])).span())
		}
		if m.place.class != inline {
			spans = append(spans, m.place.span(start(entries[t.val:])))
		}
	}
	v.TouchSpans(spans)
}

// bytes implements entry.Collection.Bytes.
func (m mapEntries) bytes(p unsafe.Pointer, v memory.View, limit int) int {
	s, t := (*slot)(m.f.At(p)), m.table
	n := int(s.count) * int(t.stride)
	if t.release == nil || n > limit {
		return n
	}
	t.runs(s, v, func(entries []byte) {
		for ; len(entries) > 0 && n <= limit; entries = entries[t.stride:] {
			if t.keyBytes == 0 {
				n += byteStringAt(start(entries[t.key:])).span().Len
			}
			if m.place.class != inline {
				n += m.place.span(start(entries[t.val:])).Len
			}
		}
	})
	return n
}
