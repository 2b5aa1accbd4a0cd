package heap

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// An entry is hot if it changes in consecutive checkpoint intervals. Its row would be compacted
// through the LSM tier only to be superseded. So a snapshot that is stored as files writes the row
// to the overlay instead, and the entry stays dirty. Its heat is the number of snapshots for which
// it stays dirty. The heat rises by one for each interval in which the entry is used again, so a
// row is repeated about as often as it has changed.

// entryMeta follows the fields of an entry if the store has a tier or writes deltas.
type entryMeta struct {
	// seq is the number of snapshots taken before the entry was last current, plus inTierBit if the
	// tier may have a row for the entry.
	seq uint32
	// use is the number of the last batch that used the entry, plus its heat.
	use uint32
}

const (
	metaSize  = unsafe.Sizeof(entryMeta{})
	inTierBit = 1 << 31
	// maxHeat is the greatest heat and also its bit mask. The higher bits count batches.
	maxHeat   = 3
	batchStep = maxHeat + 1
)

func (m *entryMeta) batch() uint32 { return m.use &^ maxHeat }
func (m *entryMeta) heat() uint32  { return m.use & maxHeat }

// changedSince reports whether the entry may have changed since a snapshot, or was hot at that
// snapshot.
func (m *entryMeta) changedSince(snapshot uint32) bool { return m.seq&^inTierBit+m.heat() >= snapshot }

// changed reports whether an entry is dirty, that is, may differ from its row in the tier.
func (c *core) changed(m *entryMeta) bool { return m.changedSince(c.cache.flushed) }

func (c *core) metaOf(p entry.Ptr) *entryMeta {
	return (*entryMeta)(unsafe.Add(unsafe.Pointer(p), c.size-metaSize))
}

// markUsed marks an entry as changed and as used by the current batch. It must be preserved.
func (c *core) markUsed(p entry.Ptr) {
	m := c.metaOf(p)
	if m.seq&^inTierBit != c.seq {
		c.markChanged(p)
	}
	m.use = c.cache.batch | m.heat()
}

// markChanged marks an entry as changed. It must be preserved.
func (c *core) markChanged(p entry.Ptr) {
	m := c.metaOf(p)
	if m.seq&^inTierBit == c.seq {
		return
	}
	if c.cache.lastFlush != nil { // snapshots flush to the tier
		if !m.changedSince(c.seq) {
			at := c.locationOf(p)
			c.tables[at.group].array.markDirty(at.pos)
		}
		heat := uint32(0)
		if c.cache.alwaysFlush && m.changedSince(c.seq-1) {
			heat = min(m.heat()+1, maxHeat)
		}
		m.use = m.batch() | heat
	}
	m.seq = inTierBit | c.seq // a snapshot taken since may have written it to the tier
}

// markNew initializes the metadata of a new entry.
func (c *core) markNew(p entry.Ptr) { *c.metaOf(p) = entryMeta{c.seq, c.cache.batch} }
