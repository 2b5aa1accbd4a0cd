package heap

import "github.com/weirstream/weir/internal/state/entry"

// AppendDraining appends the current entry of Drain, and the entries that follow it in its page. Only the function that
// Drain has received may call it.
func (c *core) AppendDraining(dst []entry.Ptr) []entry.Ptr {
	array, page := c.tables[c.drain.group].array, c.drain.page
	base := c.pageAt(array, page)
	for used := c.usedAmong(array, page, array.allPositions()); used != 0; used &= used - 1 {
		dst = append(dst, c.firstEntry(base, used))
	}
	return dst
}
