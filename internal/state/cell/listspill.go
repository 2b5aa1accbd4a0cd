package cell

import (
	"encoding/binary"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The first elements of a list that has spilled are rows on disk, and the field in memory holds the
// elements that were added since. So an append never reads the disk.

// EachOnDisk calls yield with the visible elements on disk, and reports whether it has reached their end. It
// removes the rows that have expired, so that the next read need not skip them.
func (c *List) EachOnDisk(p entry.Ptr, yield func(value []byte) bool) (more bool) {
	more = true
	for rows := c.Field.Spill.Rows(p, nil, nil); more && rows.Next(); {
		needed := false
		for _, rest := snapshot.OpenPiece(rows.Row().Piece); more && len(rest) > 0; {
			var e snapshot.Element
			e, rest = c.Field.Spill.Cut(rest)
			if !c.IsHidden(e.Accessed) {
				needed, more = true, yield(e.Value)
			} else if !c.expiredAt(e.Accessed, c.Cursor.Now) {
				needed = true
			}
		}
		if !needed {
			c.Field.Spill.Replace(p, rows.Row(), nil)
		}
	}
	return more
}

// filterOnDisk is filterCurrent for the elements on disk.
func (c *List) filterOnDisk(p entry.Ptr) {
	var kept, piece []byte
	for rows := c.Field.Spill.Rows(p, nil, nil); rows.Next(); {
		count, rest := snapshot.OpenPiece(rows.Row().Piece)
		for kept = kept[:0]; len(rest) > 0; {
			var e snapshot.Element
			e, rest = c.Field.Spill.Cut(rest)
			switch {
			case c.TTL.expired(e.Accessed, c.Cursor.Now):
				count--
				c.Generation++
			case c.TTL.OnRead:
				kept = c.AppendElement(kept, c.TTL.afterRead(e.Accessed), e.Value)
			default:
				kept = append(kept, e.Encoded...)
			}
		}
		if piece = append(binary.AppendUvarint(piece[:0], uint64(count)), kept...); string(piece) != string(rows.Row().Piece) {
			c.Field.Spill.Replace(p, rows.Row(), piece)
		}
	}
}
