package general

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/sequence"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

// In a snapshot a table is an ordinary map state from window.Span to the accumulator, with its
// entries in the order of the rows.

// newTable returns a table of accumulators of type acc, which must be pointer-free or []byte.
func newTable(cur *entry.Cursor, acc reflect.Type) (*Table, error) {
	keys, err := keygroup.NewEncoding[window.Span]()
	if err != nil {
		return nil, err
	}
	t := &Table{cur: cur, rowSize: spanSize + unsafe.Sizeof(bytesRef{})}
	t.field = &entry.Field{
		Name: "windows", Kind: entry.Map, Key: keys.Format(), Format: codec.Format{ID: "bytes", Version: 1},
		Size: headSize, Append: t.appendField, Load: t.load, Clear: t.clear,
	}
	if acc != reflect.TypeFor[[]byte]() {
		if t.layout, err = fixed.Of(acc); err != nil {
			return nil, fmt.Errorf("accumulator: %w; keep it in a []byte", err)
		}
		t.rowSize = spanSize + (max(acc.Size(), 1)+7)&^7
		t.field.Format.ID, t.field.ItemSize = t.layout.String(), t.layout.Size()
		if k := acc.Kind(); k == reflect.Struct || k == reflect.Array {
			t.field.Format.ID, t.field.Format.Schema = k.String(), t.layout.String()
		}
	}
	if t.inline = t.rowSize <= maxInline; t.inline {
		t.field.Size += t.rowSize
	}
	t.enablePrefetch()
	return t, nil
}

// rowsIn returns the memory of the rows of an entry, read through a view. They must not be in a tree.
func (t *Table) rowsIn(p unsafe.Pointer, v memory.View) []byte {
	h := t.head(p)
	if h.block == 0 {
		return t.rows(unsafe.Add(unsafe.Pointer(h), headSize), 1)
	}
	return v.Bytes(h.block, int(h.first+h.count)*int(t.rowSize))[int(h.first)*int(t.rowSize):]
}

// rowsOf iterates over the rows of an entry, read through a view.
func (t *Table) rowsOf(p unsafe.Pointer, v memory.View) iter.Seq[unsafe.Pointer] {
	return func(yield func(unsafe.Pointer) bool) {
		if h := t.head(p); h.tree {
			sequence.All(h.block, v, t.rowSize)(yield)
			return
		}
		for rows := t.rowsIn(p, v); len(rows) > 0 && yield(unsafe.Pointer(&rows[0])); {
			rows = rows[t.rowSize:]
		}
	}
}

// appendField implements entry.Field.Append.
func (t *Table) appendField(dst []byte, p unsafe.Pointer, v memory.View) ([]byte, error) {
	dst = binary.AppendUvarint(dst, uint64(t.head(p).count))
	for row := range t.rowsOf(p, v) {
		w, acc := (*window.Span)(row), unsafe.Add(row, spanSize)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(w.Start))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(w.End))
		switch {
		case t.field.ItemSize > 0:
			dst = t.layout.Append(dst, acc)
		case t.Flat() && (*bytesRef)(acc).block != 0:
			r := (*bytesRef)(acc)
			dst = snapshot.AppendItem(dst, 0, v.Bytes(r.block, int(r.len)))
		default:
			dst = snapshot.AppendItem(dst, 0, nil)
		}
	}
	return dst, nil
}

// load implements entry.Field.Load.
func (t *Table) load(src []byte, _ bool, p unsafe.Pointer, a *memory.Arena, _ int64) error {
	if t.field.Has(p) {
		t.clear(p, a)
	}
	n, last := 0, window.Span{}
	err := eachStoredRow(src, t.field.ItemSize, func(span, acc []byte) error {
		w := window.Span{Start: int64(binary.LittleEndian.Uint64(span)), End: int64(binary.LittleEndian.Uint64(span[8:]))}
		if w.Start >= w.End || n > 0 && (w.Start < last.Start || w.End <= last.End) {
			return fmt.Errorf("the span %v is empty or out of order", w)
		}
		if t.check != nil {
			if err := t.check(w); err != nil {
				return err
			}
		}
		to := unsafe.Add(t.insertIn(p, a, n, w), spanSize)
		n, last = n+1, w
		if !t.Flat() {
			return t.layout.Load(to, acc)
		}
		if len(acc) > 0 {
			(*bytesRef)(to).replace(a, acc, len(acc))
		}
		return nil
	})
	if err == nil {
		return nil
	}
	if t.field.Has(p) {
		t.clear(p, a)
	}
	return fmt.Errorf("windows: %w", err)
}

var errTruncated = errors.New("the value is truncated")

// eachStoredRow splits a stored table. size is the size of an accumulator, or 0 if it varies.
func eachStoredRow(src []byte, size int, fn func(span, acc []byte) error) error {
	count, k := binary.Uvarint(src)
	if k <= 0 {
		return errTruncated
	}
	src = src[k:]
	for range count {
		if len(src) < int(spanSize) {
			return errTruncated
		}
		acc, rest, err := snapshot.Item(src[spanSize:], size)
		if err != nil {
			return err
		}
		if err := fn(src[:spanSize], acc); err != nil {
			return err
		}
		src = rest
	}
	if len(src) > 0 {
		return fmt.Errorf("%d bytes follow the last window", len(src))
	}
	return nil
}

// converting returns the conversion of a stored table, given that of one accumulator. size is the
// size of a stored accumulator, or 0 if it varies.
func (t *Table) converting(size int, conv entry.Conversion) entry.Conversion {
	if conv.Same() {
		return conv
	}
	var converted []byte
	return entry.Conversion{Notes: conv.Notes, Append: func(dst, src []byte) ([]byte, error) {
		count, _ := binary.Uvarint(src)
		dst = binary.AppendUvarint(dst, count)
		err := eachStoredRow(src, size, func(span, acc []byte) (err error) {
			converted, err = conv.Append(converted[:0], acc)
			dst = snapshot.AppendItem(append(dst, span...), t.field.ItemSize, converted)
			return err
		})
		return dst, err
	}}
}
