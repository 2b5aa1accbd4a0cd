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

// In a snapshot the rows of a key are an ordinary map state from window.Span to the accumulator, with its
// entries in the order of the rows.

// newRows returns rows with accumulators of type acc, which must be pointer-free or []byte.
func newRows(cur *entry.Cursor, acc reflect.Type) (*Rows, error) {
	keys, err := keygroup.NewEncoding[window.Span]()
	if err != nil {
		return nil, err
	}
	t := &Rows{cur: cur, rowSize: spanSize + unsafe.Sizeof(bytesRef{})}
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
	t.inline = t.rowSize <= maxInline
	if t.inline {
		t.field.Size += t.rowSize
	}
	t.enablePrefetch()
	return t, nil
}

// rowsIn returns the memory of the rows of an entry, read through a view. They must not be in a tree.
func (rs *Rows) rowsIn(p entry.Ptr, v memory.View) []byte {
	h := rs.head(p)
	if h.block == 0 {
		return rs.rows(unsafe.Add(unsafe.Pointer(h), headSize), 1)
	}
	return v.Bytes(h.block, int(h.first+h.count)*int(rs.rowSize))[int(h.first)*int(rs.rowSize):]
}

// rowsOf iterates over the rows of an entry, read through a view.
func (rs *Rows) rowsOf(p entry.Ptr, v memory.View) iter.Seq[unsafe.Pointer] {
	return func(yield func(unsafe.Pointer) bool) {
		if h := rs.head(p); h.tree {
			sequence.All(h.block, v, rs.rowSize)(yield)
			return
		}
		for rows := rs.rowsIn(p, v); len(rows) > 0 && yield(unsafe.Pointer(&rows[0])); {
			rows = rows[rs.rowSize:]
		}
	}
}

// appendField implements entry.Field.Append.
func (rs *Rows) appendField(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	dst = binary.AppendUvarint(dst, uint64(rs.head(p).count))
	for row := range rs.rowsOf(p, v) {
		w, acc := (*window.Span)(row), unsafe.Add(row, spanSize)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(w.Start))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(w.End))
		switch {
		case rs.field.ItemSize > 0:
			dst = rs.layout.AppendRaw(dst, acc)
		case rs.Flat() && (*bytesRef)(acc).block != 0:
			r := (*bytesRef)(acc)
			dst = snapshot.AppendItem(dst, 0, v.Bytes(r.block, int(r.len)))
		default:
			dst = snapshot.AppendItem(dst, 0, nil)
		}
	}
	return dst, nil
}

// load implements entry.Field.Load.
func (rs *Rows) load(src []byte, _ bool, p entry.Ptr, a *memory.Arena, _ int64) error {
	if rs.field.Has(p) {
		rs.clear(p, a)
	}
	n, last := 0, window.Span{}
	err := eachStoredRow(src, rs.field.ItemSize, func(span, acc []byte) error {
		w := window.Span{Start: int64(binary.LittleEndian.Uint64(span)), End: int64(binary.LittleEndian.Uint64(span[8:]))}
		if w.Start >= w.End || n > 0 && !rs.mayFollow(last, w) {
			return fmt.Errorf("the span %v is empty or out of order", w)
		}
		if rs.check != nil {
			if err := rs.check(w); err != nil {
				return err
			}
		}
		to := unsafe.Add(rs.insertIn(p, a, n, w), spanSize)
		n, last = n+1, w
		if !rs.Flat() {
			return rs.layout.LoadRaw(to, acc)
		}
		if len(acc) > 0 {
			(*bytesRef)(to).replace(a, acc, len(acc))
		}
		return nil
	})
	if err == nil {
		return nil
	}
	if rs.field.Has(p) {
		rs.clear(p, a)
	}
	return fmt.Errorf("windows: %w", err)
}

// mayFollow reports whether two consecutive rows are in order.
func (rs *Rows) mayFollow(earlier, later window.Span) bool {
	if rs.custom {
		return compareRows(earlier, later) < 0
	}
	return earlier.Start <= later.Start && earlier.End < later.End
}

var errTruncated = errors.New("the value is truncated")

// eachStoredRow splits a key's stored rows. size is the size of an accumulator, or 0 if it varies.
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

// converting returns the conversion of stored rows, given that of one accumulator. size is the
// size of a stored accumulator, or 0 if it varies.
func (rs *Rows) converting(size int, conv entry.Conversion) entry.Conversion {
	if conv.Same() {
		return conv
	}
	var converted []byte
	return entry.Conversion{Notes: conv.Notes, Append: func(dst, src []byte) ([]byte, error) {
		count, _ := binary.Uvarint(src)
		dst = binary.AppendUvarint(dst, count)
		err := eachStoredRow(src, size, func(span, acc []byte) (err error) {
			converted, err = conv.Append(converted[:0], acc)
			dst = snapshot.AppendItem(append(dst, span...), rs.field.ItemSize, converted)
			return err
		})
		return dst, err
	}}
}
