package heap

import "unsafe"

// An entry that changes from one snapshot to the next, again and again, is hot.
// Its row would be merged through the tier only to be superseded, so a snapshot
// that is stored as files has it in the overlay instead, and the entry goes on
// counting as changed. Its heat is for how many snapshots: one for each interval
// that it came back in, so a row is repeated about as often as it has changed.

// mark is what an entry bears behind its fields if the store has a tier or
// increments.
type mark struct {
	// seq is the number of snapshots taken before the entry was last current,
	// and belowBit if its tier may have a row of it.
	seq uint32
	// use is the number of the batch it was last in, plus its heat.
	use uint32
}

const (
	markSize = unsafe.Sizeof(mark{})
	belowBit = 1 << 31
	// mostHeat is the greatest heat, and its mask. Batches count in the bits above.
	mostHeat  = 3
	batchStep = mostHeat + 1
)

func (m *mark) batch() uint32 { return m.use &^ mostHeat }
func (m *mark) heat() uint32  { return m.use & mostHeat }

// changedSince tells whether the entry may have changed since a snapshot, or was
// hot at it.
func (m *mark) changedSince(snapshot uint32) bool { return m.seq&^belowBit+m.heat() >= snapshot }

// changed tells whether an entry may differ from what the tier has.
func (c *core) changed(m *mark) bool { return m.changedSince(c.below.settled) }

func (c *core) markOf(p unsafe.Pointer) *mark {
	return (*mark)(unsafe.Add(p, c.size-markSize))
}

// note marks an entry that becomes current. Its page is preserved.
func (c *core) note(p unsafe.Pointer) {
	m := c.markOf(p)
	if m.seq&^belowBit != c.seq {
		c.noteChange(p)
	}
	m.use = c.below.batch | m.heat()
}

// noteChange marks an entry as changed. Its page is preserved.
func (c *core) noteChange(p unsafe.Pointer) {
	m := c.markOf(p)
	if m.seq&^belowBit == c.seq {
		return
	}
	if c.below.last != nil { // snapshots settle
		if !m.changedSince(c.seq) {
			at := c.placeOf(p)
			c.tables[at.group].array.markDirty(at.pos)
		}
		heat := uint32(0)
		if c.below.settles && m.changedSince(c.seq-1) {
			heat = min(m.heat()+1, mostHeat)
		}
		m.use = m.batch() | heat
	}
	m.seq = belowBit | c.seq // a snapshot taken since may have put it there
}

// noteNew marks an entry that was just made.
func (c *core) noteNew(p unsafe.Pointer) { *c.markOf(p) = mark{c.seq, c.below.batch} }
