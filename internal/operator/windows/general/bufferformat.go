package general

import (
	"encoding/binary"
	"fmt"
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

// appendField implements entry.Field.Append.
func (b *Buffer) appendField(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	count := uint64(0)
	b.eachItem(p, v, func(_, _ int64, _ []byte) { count++ })
	w := snapshot.PieceWriter{Buf: binary.AppendUvarint(dst, count)}
	b.writeRecords(&w, p, v)
	return w.Buf, nil
}

// writeRecords implements entry.Collection.Write.
func (b *Buffer) writeRecords(w *snapshot.PieceWriter, p entry.Ptr, v memory.View) {
	b.eachItem(p, v, func(id, index int64, item []byte) {
		dst := binary.LittleEndian.AppendUint64(w.Buf, uint64(id))
		w.Buf = append(binary.LittleEndian.AppendUint64(dst, uint64(index)), item...)
		w.Added(1)
	})
}

// size implements entry.Collection.Bytes.
func (b *Buffer) size(p entry.Ptr, v memory.View, limit int) (n int) {
	for row := range b.runs.rowsOf(p, v) {
		n += int((*chain)(unsafe.Add(row, spanSize)).bytes)
		if n > limit {
			break
		}
	}
	if size := b.runs.field.ItemSize; size > 0 { // Small records are mostly keys once they are encoded.
		n += n / size * recordKeySize
	}
	return n
}

// eachItem calls fn with each record that an entry has in memory, including the length that precedes it.
func (b *Buffer) eachItem(p entry.Ptr, v memory.View, fn func(id, index int64, item []byte)) {
	for row := range b.runs.rowsOf(p, v) {
		id, index := (*window.Span)(row).Start, int64(0)
		for _, block := range (*chain)(unsafe.Add(row, spanSize)).blocks(v, new([usualBlocks]bytesRef)) {
			for items := block.items(v); len(items) > 0; index++ {
				_, rest, _ := snapshot.Item(items, b.runs.field.ItemSize) // appendRecord wrote the items.
				fn(id, index, items[:len(items)-len(rest)])
				items = rest
			}
		}
	}
}

// bufferLoad is the progress of loading one value.
type bufferLoad struct {
	// next is the key that continues the last run. That run is in memory if runs is not 0.
	next Run
	runs int
	last *chain
}

// load implements entry.Field.Load.
func (b *Buffer) load(src []byte, ttl bool, p entry.Ptr, a *memory.Arena, now int64) error {
	b.loading = (bufferLoad{})
	if b.runs.field.Has(p) {
		b.runs.clear(p, a)
	}
	return b.extend(src, ttl, p, a, now)
}

// extend implements entry.Collection.Extend.
func (b *Buffer) extend(src []byte, _ bool, p entry.Ptr, a *memory.Arena, _ int64) error {
	t, l := b.runs, &b.loading
	if !t.field.Has(p) {
		l.runs = 0
	}
	// The key of a record has the size of a span.
	err := eachStoredRow(src, t.field.ItemSize, func(key, record []byte) error {
		id, index := int64(binary.LittleEndian.Uint64(key)), int64(binary.LittleEndian.Uint64(key[8:]))
		begins := index == 0 && (l.next.Records == 0 || id > l.next.ID) && id < math.MaxInt64
		if !begins && l.next != (Run{id, index}) {
			return fmt.Errorf("record %d of run %d is out of order", index, id)
		}
		l.next = (Run{id, index + 1})
		if begins || l.runs == 0 {
			l.last = (*chain)(unsafe.Add(t.insertIn(p, a, l.runs, window.Span{Start: id, End: id + 1}), spanSize))
			l.runs++
		}
		return b.appendRecord(l.last, a, record)
	})
	if err == nil {
		return nil
	}
	if t.field.Has(p) {
		t.clear(p, a)
	}
	return fmt.Errorf("records of windows: %w", err)
}
