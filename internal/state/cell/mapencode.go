package cell

import (
	"encoding/binary"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// mapEntries encodes the entries that a map has in memory.
type mapEntries struct {
	*cell
	maps  *hashmap.Maps
	plain bool
}

// appendTo encodes a map: the count, then per entry its time with TTL, its key and its value.
func (m mapEntries) appendTo(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	w := snapshot.PieceWriter{Buf: binary.AppendUvarint(dst, uint64((*hashmap.Slot)(m.Field.At(p)).Count))}
	m.write(&w, p, v)
	return w.Buf, nil
}

// write implements entry.Collection.Write.
func (m mapEntries) write(w *snapshot.PieceWriter, p entry.Ptr, v memory.View) {
	s, t := (*hashmap.Slot)(m.Field.At(p)), m.maps
	stride := t.Stride(s)
	t.Runs(s, v, func(entries []byte) {
		if m.plain {
			w.Buf = append(w.Buf, entries...)
			w.Added(len(entries) / stride)
			return
		}
		for i := 0; len(entries) > 0; i, entries = i+1, entries[stride:] {
			if t.OwnsMemory() && i%touchedEntries == 0 {
				m.touch(entries, stride, v)
			}
			w.Buf = appendEntry(w.Buf, t, Start(entries), &m.Place, v)
			w.Added(1)
		}
	})
}

// touchedEntries is the number of entries whose blocks are prefetched together.
const touchedEntries = 32

// touch prefetches the blocks of the first entries. The blocks of a map are scattered over the arena.
func (m mapEntries) touch(entries []byte, stride int, v memory.View) {
	t := m.maps
	spans := make([]memory.Span, 0, 2*touchedEntries)
	for i := 0; i < touchedEntries && len(entries) > 0; i, entries = i+1, entries[stride:] {
		if t.KeyBytes == 0 {
			spans = append(spans, memory.ByteStringAt(Start(entries[t.KeyOffset:])).Span())
		}
		if m.Place.Class != Inline {
			spans = append(spans, m.Place.span(Start(entries[t.ValueOffset:])))
		}
	}
	v.TouchSpans(spans)
}

// bytes implements entry.Collection.Bytes.
func (m mapEntries) bytes(p entry.Ptr, v memory.View, limit int) int {
	s, t := (*hashmap.Slot)(m.Field.At(p)), m.maps
	stride := t.Stride(s)
	n := int(s.Count) * stride
	if !t.OwnsMemory() || n > limit {
		return n
	}
	t.Runs(s, v, func(entries []byte) {
		for ; len(entries) > 0 && n <= limit; entries = entries[stride:] {
			if t.KeyBytes == 0 {
				n += memory.ByteStringAt(Start(entries[t.KeyOffset:])).Span().Len
			}
			if m.Place.Class != Inline {
				n += m.Place.span(Start(entries[t.ValueOffset:])).Len
			}
		}
	})
	return n
}
