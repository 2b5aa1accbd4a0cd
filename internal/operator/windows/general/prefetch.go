package general

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/window"
)

// enablePrefetch makes the backend prefetch the rows that are not stored in the entry.
func (rs *Rows) enablePrefetch() {
	rs.field.Touch = func(p entry.Ptr, v memory.View) byte { return rs.field.TouchSpans([]entry.Ptr{p}, v) }
	rs.field.Span = rs.rowsSpan
}

// rowsSpan implements entry.Field.Span.
func (rs *Rows) rowsSpan(p entry.Ptr, _ bool) memory.Span {
	h := rs.head(p)
	if h.block == 0 || h.tree {
		return memory.Span{}
	}
	return memory.Span{Block: h.block, Len: int(h.first+h.count) * int(rs.rowSize)}
}

// prefetch implements entry.Field.Prefetch. A timer reads the first run, and most records are appended
// to the last run.
func (b *Buffer) prefetch(p entry.Ptr, a *memory.Arena, timer int64) {
	h := b.runs.head(p)
	if h.tree {
		return
	}
	if timer != entry.NoTimer {
		if w := b.windows.head(p); !b.windows.field.Has(p) || w.tree || (*window.Span)(b.windows.rowIn(w, a, 0)).End-1 > timer {
			return // A record has extended the session.
		}
		c := (*chain)(unsafe.Add(b.runs.rowIn(h, a, 0), spanSize))
		a.PrefetchSpan(memory.Span{Block: c.last.block, Len: int(c.last.len)})
	} else if c := (*chain)(unsafe.Add(b.runs.rowIn(h, a, int(h.count)-1), spanSize)); int(c.room) > b.lastSize {
		a.View().PrefetchRange(c.last.block, int(c.last.len), b.lastSize+1)
	}
}
