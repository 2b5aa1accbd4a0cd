package heap

import (
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
	"github.com/weirstream/weir/internal/state/entry"
)

// An entry is hot if it changes in consecutive checkpoint intervals. Its row would be compacted
// through the LSM tier only to be superseded. So a snapshot that is stored as files writes the row
// to the overlay instead, and the entry stays dirty. Its heat is the number of snapshots for which
// it stays dirty. The heat rises by one for each interval in which the entry is used again, so a
// row is repeated about as often as it has changed.

// entryMeta ends an entry if the store has a tier. A store that only writes deltas has just the field seq, which then
// often fits into the padding of the last field.
type entryMeta struct {
	// use is the number of the last batch that used the entry, plus its heat.
	use uint32
	// seq is the number of snapshots taken before the entry was last current, plus inTierBit if the
	// tier may have a row for the entry.
	seq uint32
}

const (
	metaSize  = unsafe.Sizeof(entryMeta{})
	seqSize   = unsafe.Sizeof(entryMeta{}.seq)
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

// metaBytes returns what the metadata adds to the size of an entry.
func metaBytes(o Options) uintptr {
	var padding uintptr
	if n := len(o.Fields); n > 0 {
		padding = -o.Fields[n-1].Size % 8
	}
	lacksRoomForSeq := o.Incremental && padding < seqSize
	if o.Tier != nil || lacksRoomForSeq {
		return metaSize
	}
	return 0
}

// seqOf returns the address of entryMeta.seq.
func (c *core) seqOf(p entry.Ptr) *uint32 {
	return (*uint32)(unsafe.Add(unsafe.Pointer(p), c.size-seqSize))
}

// entryChangedSince is entryMeta.changedSince for a store with or without a tier.
func (c *core) entryChangedSince(p entry.Ptr, snapshot uint32) bool {
	if c.hasMeta {
		return c.metaOf(p).changedSince(snapshot)
	}
	return *c.seqOf(p)&^inTierBit >= snapshot
}

// setMeta stores as much of m as the entry has room for.
func (c *core) setMeta(p entry.Ptr, m entryMeta) {
	if c.hasMeta {
		*c.metaOf(p) = m
	} else {
		*c.seqOf(p) = m.seq
	}
}

// metaOf requires a tier.
func (c *core) metaOf(p entry.Ptr) *entryMeta {
	if invariants.Enabled && !c.hasMeta {
		panic("heap: the entries of a store without a tier have no entryMeta")
	}
	return (*entryMeta)(unsafe.Add(unsafe.Pointer(p), c.size-metaSize))
}

// markChanged marks an entry as changed. It must be preserved.
func (c *core) markChanged(p entry.Ptr) {
	seq := c.seqOf(p)
	if *seq&^inTierBit == c.seq {
		// The entry is already marked for this interval. A new entry thus stays without inTierBit until the next
		// snapshot, which recordRemoval relies on.
		return
	}
	if c.cache != nil {
		c.cache.noteChange(p)
	}
	*seq = inTierBit | c.seq // a snapshot taken since may have written it to the tier
}

// markNew initializes the metadata of a new entry.
func (c *core) markNew(p entry.Ptr) {
	if c.cache != nil {
		c.cache.markNew(p)
		return
	}
	*c.seqOf(p) = c.seq
}
