package spill

import (
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Whatever the stored bytes are, an export fails or writes pieces that match their counts.
func FuzzExport(f *testing.F) {
	element := append(make([]byte, labeledKeyBytes), 1, 'x')
	for shape := range byte(4) {
		f.Add([]byte{0, shape, 1, 1, 1}, append([]byte{1, 1}, element...), append([]byte{1}, element...))
	}
	f.Fuzz(func(t *testing.T, head, row, tail []byte) {
		h, _, err := CutHead(head)
		if err != nil {
			return
		}
		st := &snapshot.State{Kind: "map", Key: codec.Format{Size: labeledKeyBytes}}
		var w snapshot.PieceWriter
		w.Reset(func(piece []byte) (err error) {
			count, rest := snapshot.OpenPiece(piece)
			for ; len(rest) > 0 && err == nil; count-- {
				_, rest, err = st.CutElement(rest)
			}
			if count != 0 || err != nil {
				t.Errorf("the piece %x lacks %d elements; error %v", piece, count, err)
			}
			return nil
		})
		scan := func(prefix []byte, found func(key, value []byte) error) error { return found(prefix, row) }
		if h.Export(&w, scan, 0, st, tail) == nil && w.Flush() != nil {
			t.Error(w.Err())
		}
	})
}
