package heap

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keylog"
)

// moveToLog moves the restored entries of a key group to its log, oldest first, so that the state needs no more memory
// after a restore than before. The snapshots of the store do not change by that.
func (c *core) moveToLog(g int) error {
	l, t := c.logs, &c.tables[g]
	type timedEntry struct {
		at int64
		p  entry.Ptr
	}
	entries := make([]timedEntry, 0, t.used)
	r := &keylog.Record{}
	for pos := range t.positions() {
		if p := c.at(t, pos); *entry.Bits(p)&entry.Used != 0 {
			if err := c.readEntry(r, p); err != nil {
				return err
			}
			entries = append(entries, timedEntry{r.At, p})
		}
	}
	slices.SortFunc(entries, func(a, b timedEntry) int { return cmp.Compare(a.at, b.at) })
	log := &l.groups[g]
	log.Reserve(&l.memory, len(entries))
	var other keylog.Record
	for _, e := range entries {
		if err := c.readEntry(r, e.p); err != nil {
			return err
		}
		r.Hash, r.Key = *entry.Hash(e.p), c.encodedKey(e.p, c.arena.View())
		if log.Takes(r) && log.Find(&other, c.arena.View(), r.Hash, r.Key) == keylog.Absent {
			log.Append(&l.memory, r)
			c.clearFields(e.p)
			c.releaseKey(e.p)
			*entry.Bits(e.p) = 0
			t.used--
		}
	}
	// The holes would end the searches for the other entries, so those must move too.
	if t.used > 0 {
		c.resize(g, c.sizeFor(g, 0, t.used))
	} else if t.array != nil {
		c.drop(t.array)
		*t = c.emptyTable()
	}
	return nil
}
