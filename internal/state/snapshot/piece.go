package snapshot

import (
	"encoding/binary"
	"math"
)

// A list or a map is encoded as the number of its elements, followed by the elements. A piece is a list
// or a map with some consecutive elements of a larger one. Large collections are read and written as
// pieces, so that no buffer holds a whole collection.
const (
	// PieceBytes is the size at which a PieceWriter ends a piece.
	PieceBytes = 64 << 10
	// LargeValue is the size in bytes above which a collection is handled in pieces.
	LargeValue = 1 << 20
)

// mapKind is the kind of a map state.
const mapKind = "map"

// PieceWriter divides elements into pieces. Without a call of Reset it only collects them in Buf.
type PieceWriter struct {
	// Buf is where the caller appends elements, before it calls Added.
	Buf   []byte
	count int
	emit  func(piece []byte) error
	err   error
	// whole is true if the collection becomes a single piece.
	whole bool
}

// countRoom is the number of bytes that a PieceWriter keeps free for the count.
const countRoom = binary.MaxVarintLen64

// Reset begins a collection. emit receives each piece, which is valid only during the call.
func (w *PieceWriter) Reset(emit func(piece []byte) error) {
	*w = PieceWriter{Buf: append(w.Buf[:0], make([]byte, countRoom)...), emit: emit}
}

// Added records that n elements were appended to Buf.
func (w *PieceWriter) Added(n int) {
	w.count += n
	if w.emit != nil && !w.whole && len(w.Buf) >= PieceBytes {
		_ = w.Flush() // The error is kept.
	}
}

// Err returns the first error of emit. All elements after that error are discarded.
func (w *PieceWriter) Err() error { return w.err }

// Flush ends the current piece, unless it is empty, and returns Err.
func (w *PieceWriter) Flush() error {
	if w.count > 0 && w.err == nil {
		n := binary.PutUvarint(w.Buf, uint64(w.count))
		copy(w.Buf[countRoom-n:], w.Buf[:n])
		w.err = w.emit(w.Buf[countRoom-n:])
	}
	w.Buf, w.count = w.Buf[:countRoom], 0
	return w.err
}

// OpenPiece returns the count and the elements of a piece. Both are zero if the count is missing.
func OpenPiece(piece []byte) (count int, elements []byte) {
	n, k := binary.Uvarint(piece)
	if k <= 0 || n > math.MaxInt {
		return 0, nil
	}
	return int(n), piece[k:]
}

// Element is an element of a list or an entry of a map.
type Element struct {
	// Accessed is the time of last access, if the state has a TTL.
	Accessed int64
	// Key is nil in a list. Encoded is the whole element.
	Key, Value, Encoded []byte
}

// CutElement reads the first of some elements of the state, whose ItemSize must be set. The results alias
// src. The error wraps ErrMalformed.
func (st *State) CutElement(src []byte) (e Element, rest []byte, err error) {
	rest = src
	if st.TTL {
		if len(src) < accessTimeSize {
			return e, nil, malformed("the time of an element is truncated")
		}
		e.Accessed, rest = int64(binary.LittleEndian.Uint64(src)), src[accessTimeSize:]
	}
	if st.Kind == mapKind {
		e.Key, rest, err = Item(rest, st.Key.Size)
	}
	if err == nil {
		e.Value, rest, err = Item(rest, st.ItemSize)
	}
	if err != nil {
		return e, nil, malformed("element: %v", err)
	}
	e.Encoded = src[:len(src)-len(rest)]
	return e, rest, nil
}

// AppendElement is the inverse of CutElement. It ignores e.Encoded.
func (st *State) AppendElement(dst []byte, e Element) []byte {
	if st.TTL {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(e.Accessed))
	}
	if st.Kind == mapKind {
		dst = AppendItem(dst, st.Key.Size, e.Key)
	}
	return AppendItem(dst, st.ItemSize, e.Value)
}
