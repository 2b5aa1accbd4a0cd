package state

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// The first elements of a list that has spilled are rows on disk, and the field in memory holds the
// elements that were added since. So an append never reads the disk.

// eachOnDisk calls yield with the visible elements on disk, and reports whether it has reached their end. It
// removes the rows that have expired, so that the next read need not skip them.
func (c *listCell) eachOnDisk(p unsafe.Pointer, yield func(value []byte) bool) (more bool) {
	more = true
	for rows := c.f.Spill.Rows(p, nil, nil); more && rows.Next(); {
		visible := false
		for _, rest := snapshot.OpenPiece(rows.Row().Piece); more && len(rest) > 0; {
			var e snapshot.Element
			if e, rest = c.f.Spill.Cut(rest); !c.isHidden(e.Accessed) {
				visible, more = true, yield(e.Value)
			}
		}
		if !visible {
			c.f.Spill.Replace(p, rows.Row(), nil)
		}
	}
	return more
}

// filterOnDisk is filterCurrent for the elements on disk.
func (c *listCell) filterOnDisk(p unsafe.Pointer) {
	var kept, piece []byte
	for rows := c.f.Spill.Rows(p, nil, nil); rows.Next(); {
		count, rest := snapshot.OpenPiece(rows.Row().Piece)
		for kept = kept[:0]; len(rest) > 0; {
			var e snapshot.Element
			e, rest = c.f.Spill.Cut(rest)
			switch {
			case c.ttl.expired(e.Accessed, c.cur.Now):
				count--
				c.gen++
			case c.ttl.onRead:
				kept = c.appendElement(kept, c.cur.Now, e.Value)
			default:
				kept = append(kept, e.Encoded...)
			}
		}
		if piece = append(binary.AppendUvarint(piece[:0], uint64(count)), kept...); string(piece) != string(rows.Row().Piece) {
			c.f.Spill.Replace(p, rows.Row(), piece)
		}
	}
}
