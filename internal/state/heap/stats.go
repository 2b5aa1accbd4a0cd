package heap

import "github.com/weirstream/weir/internal/state/entry"

// Stats describes the tables of a store.
type Stats struct {
	// Keys is the number of entries, and Positions the number of positions in all tables.
	Keys, Positions int
	// Displaced is the number of entries at their secondary home.
	Displaced int
	// Bytes is the memory of the tables and of the entries saved for snapshots. It excludes the
	// arena.
	Bytes int
	// MaxProbe and MeanProbe give the distance of entries from their home, in positions.
	MaxProbe  int
	MeanProbe float64
}

// Len returns the number of keys that have an entry.
func (c *core) Len() int {
	n := 0
	for i := range c.tables {
		n += int(c.tables[i].used)
	}
	return n
}

// Stats scans every entry. It is meant for tests and diagnostics.
func (c *core) Stats() Stats {
	var s Stats
	sum := 0
	for i := range c.tables {
		t := &c.tables[i]
		if t.array == nil {
			continue
		}
		s.Positions += int(t.size)
		s.Bytes += len(t.array.mem)
		s.Displaced += int(t.displaced)
		for pos := range t.size {
			p := c.at(t, pos)
			if *entry.Bits(p)&entry.Used == 0 {
				continue
			}
			probe := int(t.distance(c.homeOf(t, p), pos))
			s.Keys++
			s.MaxProbe = max(s.MaxProbe, probe)
			sum += probe
		}
	}
	if c.copies != nil {
		s.Bytes += c.copies.Extent()
	}
	if s.Keys > 0 {
		s.MeanProbe = float64(sum) / float64(s.Keys)
	}
	return s
}
