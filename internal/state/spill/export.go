package spill

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// ScanFunc calls found with each row of a snapshot whose key begins with prefix, in order.
type ScanFunc func(prefix []byte, found func(key, value []byte) error) error

// ScanOf returns the ScanFunc with which Export reads the collection from the current rows of a table.
func (h StoredHead) ScanOf(t Table, group int) ScanFunc {
	return func(prefix []byte, found func(key, value []byte) error) (err error) {
		scanErr := t.Scan(prefix, rowKey(nil, group, h.id+1, nil), func(key, value []byte) bool {
			err = found(key, value)
			return err == nil
		})
		return cmp.Or(err, scanErr)
	}
}

// labeledKeyBytes is the size of the label and the index in a key of the shape Runs or Timeline.
const labeledKeyBytes = 16

// Export writes all elements of a collection of the state st in the canonical order and encoding. tail is the
// value that the row of the entry has for the state, or nil.
func (h StoredHead) Export(w *snapshot.PieceWriter, scan ScanFunc, group int, st *snapshot.State, tail []byte) error {
	x := exporter{w: w, state: st, labeled: h.shape == entry.Runs || h.shape == entry.Timeline}
	if x.labeled && (st.Kind != string(entry.Map) || st.Key.Size < labeledKeyBytes || st.TTL) {
		return errHead
	}
	_, tail = snapshot.OpenPiece(tail)
	found := uint64(0)
	err := scan(rowKey(nil, group, h.id, nil), func(key, value []byte) error {
		r, err := parseRow(key, value)
		count, elements := snapshot.OpenPiece(r.Piece)
		found += uint64(count)
		if err == nil && len(tail) > 0 && x.labeled && len(elements) >= labeledKeyBytes {
			if label := int64(binary.LittleEndian.Uint64(elements)); label > math.MinInt64 {
				tail, err = x.write(tail, label-1)
			}
		}
		if err == nil {
			_, err = x.write(elements, math.MaxInt64)
		}
		return err
	})
	if err == nil && found != h.count {
		err = fmt.Errorf("%w: a collection has %d elements on disk instead of %d", snapshot.ErrMalformed, found, h.count)
	}
	if err == nil {
		_, err = x.write(tail, math.MaxInt64)
	}
	return err
}

// exporter copies elements. If labeled is true, it renumbers the elements of each label.
type exporter struct {
	w       *snapshot.PieceWriter
	state   *snapshot.State
	labeled bool
	label   int64
	index   uint64
}

// write copies the elements up to and including the label last, and returns the others.
func (x *exporter) write(elements []byte, last int64) ([]byte, error) {
	for len(elements) > 0 {
		e, rest, err := x.state.CutElement(elements)
		if err != nil || x.labeled && labelOf(e) > last {
			return elements, err
		}
		at := len(x.w.Buf)
		x.w.Buf = append(x.w.Buf, e.Encoded...)
		if x.labeled {
			if labelOf(e) != x.label {
				x.label, x.index = labelOf(e), 0
			}
			binary.LittleEndian.PutUint64(x.w.Buf[at+8:], x.index)
			x.index++
		}
		x.w.Added(1)
		elements = rest
	}
	return nil, x.w.Err()
}
