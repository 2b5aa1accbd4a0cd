package spill

import (
	"bytes"

	"github.com/weirstream/weir/internal/state/entry"
)

// An iteration reads one row first, and then pages that grow by pageGrowth up to pageRows rows or pageBytes.
const (
	pageGrowth = 8
	pageRows   = 1 << 10
	pageBytes  = 128 << 10
)

// rows implements entry.Rows. It copies pages of rows, so the table is free between its calls.
type rows struct {
	c     *collection
	p     entry.Ptr
	start head
	// want is the size of the next page, which begins at from. It is 0 after the last page.
	from, to []byte
	want     int

	page
	next int
	row  entry.Row
	// writes is that of c at the last call. stale is true once any row but the current one has been
	// written; the rest of the page is then read again.
	writes uint64
	stale  bool
}

// page holds copies of consecutive rows.
type page struct {
	copies []entry.Row
	bytes  []byte
}

func (c *collection) Rows(p entry.Ptr, from, to []byte) entry.Rows {
	r := &rows{c: c, p: p, start: c.head(p), from: from, to: to, want: 1, page: c.spare}
	c.spare = page{}
	return r
}

func (r *rows) Row() entry.Row { return r.row }

func (r *rows) Next() bool {
	c := r.c
	r.stale = r.stale || c.writes > r.writes+1 || c.writes > r.writes && !bytes.Equal(c.written, r.row.Position)
	r.writes = c.writes
	for r.start.id != 0 && c.head(r.p).id == r.start.id && (r.next < len(r.copies) || r.readPage()) {
		r.row = r.copies[r.next]
		r.next++
		if !r.stale {
			return true
		}
		if now, ok := c.Get(r.p, r.row.Position); ok && now.Seq == r.row.Seq {
			r.row.Piece = bytes.Clone(now.Piece)
			return true
		}
	}
	c.spare = page{r.copies[:0], r.bytes[:0]}
	r.page = page{}
	r.start = head{}
	return false
}

// readPage reads the next page and reports whether it has a row.
func (r *rows) readPage() bool {
	want := r.want
	r.copies = r.copies[:0]
	r.bytes = r.bytes[:0]
	r.next = 0
	r.stale = false
	r.want = 0
	if want == 0 {
		return false
	}
	s := r.c.store
	s.scanFromFloor(s.groupOf(r.p), r.start.id, r.from, r.to, func(row entry.Row) bool {
		if row.Seq > r.start.seq {
			return true
		}
		at, end := len(r.bytes), len(r.bytes)+len(row.Position)
		r.bytes = append(append(r.bytes, row.Position...), row.Piece...)
		r.copies = append(r.copies, entry.Row{Position: r.bytes[at:end], Seq: row.Seq, Piece: r.bytes[end:]})
		if len(r.copies) == want || len(r.bytes) >= pageBytes {
			r.from, r.want = append(bytes.Clone(row.Position), 0), min(want*pageGrowth, pageRows)
		}
		return r.want == 0
	})
	return len(r.copies) > 0
}
