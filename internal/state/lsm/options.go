package lsm

import (
	"math"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
)

// formatVersion is the version of Pebble's files.
const formatVersion = pebble.FormatValueSeparation

// features is what a database in a snapshot may have besides the rows of entries: an overlay, patches of
// rows, spilled collections, and a layout for which heap.ListsHeads is true.
type features struct{ overlaid, patched, spilled, listsHeads bool }

// newestFormat is the number in the name of the newest format.
const newestFormat = 8

// format returns the name of the oldest format with the features. The formats come in pairs, without and with an
// overlay, and each pair allows all that the earlier pairs allow (docs/internals/format/native.md).
func (f features) format() string {
	n := 1
	switch {
	case f.listsHeads:
		n = 7
	case f.spilled:
		n = 5
	case f.patched:
		n = 3
	}
	if f.overlaid {
		n++
	}
	return formatName(n)
}

func formatName(n int) string { return "pebble/" + strconv.Itoa(n) }

// featuresOf is the inverse of features.format. ok is false for an unknown format.
func featuresOf(format string) (f features, ok bool) {
	for n := 1; n <= newestFormat; n++ {
		if format == formatName(n) {
			return features{overlaid: n%2 == 0, patched: n >= 3, spilled: n >= 5, listsHeads: n >= 7}, true
		}
	}
	return f, false
}

// SupportsFormat reports whether this version can read databases of the given format.
func SupportsFormat(format string) bool {
	_, ok := featuresOf(format)
	return ok
}

// AllowsSpills reports whether a database of the given format may have spilled collections.
func AllowsSpills(format string) bool {
	f, _ := featuresOf(format)
	return f.spilled
}

// options returns the Pebble options of the database in dir.
func (d *Disk) options(name, dir string, h *health, r role) *pebble.Options {
	log := d.o.Logger.With("state", name)
	o := &pebble.Options{
		FS: manifestWatchFS{closingFS{d.fs, &h.closing}, dir, h}, Cache: d.cache, FileCache: d.files,
		DisableWAL: true, FormatMajorVersion: formatVersion, Merger: newMerger(),
		// Tier.awaitRoom stalls writes instead of Pebble, whose stall would never end if a flush failed.
		MemTableSize: d.memTable(d.o.Stores), MemTableStopWritesThreshold: 1 << 20,
		L0CompactionThreshold: d.l0Threshold(), L0StopWritesThreshold: 1000,
		MaxManifestFileSize:        manifestBytes,
		LBaseMaxBytes:              d.baseLevelBytes(),
		CompactionConcurrencyRange: func() (int, int) { return 1, 2 },
		Logger:                     logger{log},
		EventListener:              h.listener(log),
	}
	switch r {
	case forStore:
	case forAll:
		o.MemTableSize = d.sharedMemTable()
		// Compactions begin before awaitCompactions makes the writers wait. l0Threshold explains the factor 2.
		o.L0CompactionThreshold = 2 * (sharedSublevels - 1)
		o.LBaseMaxBytes = sharedSublevels * int64(o.MemTableSize) // Each compaction of level 0 rewrites that level.
	case forUpdate:
		o.MemTableSize = updateMemTable
		o.L0CompactionThreshold = 2 * parkedTables
		o.L0CompactionFileThreshold = parkedTables
		o.LBaseMaxBytes = parkedBaseLevel
		o.L0StopWritesThreshold = math.MaxInt32
	}
	setTableSizes(o)
	o.Levels[0].BlockSize = 4 << 10
	o.Levels[0].BlockSizeThreshold = 1 // A large row starts a block, so that reads of its neighbors skip it.
	o.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	// The last level has nine tenths of the keys. Its filters would only help with absent keys, which keyFilter excludes.
	o.Levels[len(o.Levels)-1].FilterPolicy = pebble.NoFilterPolicy
	// Decompression would take 1 µs of the 6 µs of a read that misses the block cache.
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	o.EnsureDefaults()
	return o
}

// The tables of level 0 have level0Table bytes, and those of the other levels at least minTable.
const level0Table, minTable = 16 << 20, 2 << 20

// setTableSizes sets the size of the tables of each level. A compaction takes at least one table, and rewrites all that
// it overlaps in the next level. If a level were one table, the checkpoint after its compaction would upload the whole
// next level. So the sizes begin with half of the base level, and only double where the levels grow up to tenfold.
func setTableSizes(o *pebble.Options) {
	o.TargetFileSizes[0] = level0Table
	size := max(o.LBaseMaxBytes/2, minTable)
	// Index 1 stands for the base level, whichever level that is.
	for i := 1; i < len(o.TargetFileSizes); i++ {
		o.TargetFileSizes[i] = size
		size *= 2
	}
}

// manifestBytes is the size from which Pebble may replace the manifest with one that lists only the current tables. Every
// snapshot has a copy, and each checkpoint adds about 300 bytes. Pebble first waits for as many changes as there are
// tables, so a large database does not rewrite its manifest all the time.
const manifestBytes = 4 << 10

// The base level has 1/baseLevelShare of the memory for each store, within these bounds.
const baseLevelShare, minBaseLevel, maxBaseLevel = 16, 1 << 20, 8 << 20

// baseLevelBytes returns the size of the level into which level 0 is compacted. Each native checkpoint adds a file that
// spans all keys, so twelve checkpoints rewrite that level however little they have changed. With 64 MB, a quiet subtask
// would upload up to 5 MB for each checkpoint. But a small level needs more levels below it, through which a busy job
// writes its rows: the job index of bench/orders writes a quarter more with 1 MB than with 64. So the size follows the memory,
// as that of the memtables does. Two stores with 256 MB get 8 MB each, and twenty with 819 MB get 2.6 MB.
func (d *Disk) baseLevelBytes() int64 {
	if !d.o.Incremental {
		return 64 << 20
	}
	return min(max(d.o.Memory/baseLevelShare/int64(max(d.o.Stores, 1)), minBaseLevel), maxBaseLevel)
}

// l0Threshold returns Pebble's L0CompactionThreshold: twice the number of overlapping files at
// which level 0 is compacted. Each native checkpoint adds a file. Frequent compaction costs more
// than it saves in reads, and its output must be uploaded again: a changed row of 112 bytes causes
// 283 written bytes with a threshold of 8, 230 with 16, and 200 with 32. The busy job of bench/runtime/aging uploads a
// quarter less with 24 than with 16, which makes up for the small base level.
func (d *Disk) l0Threshold() int {
	if d.o.Incremental {
		return 24
	}
	return 4
}

// memTable returns the size of a memtable. The two memtables of each database together take 1/memTableShare of the memory.
func (d *Disk) memTable(databases int) uint64 {
	n := d.o.Memory / memTableShare / pebbleCost / 2 / int64(max(databases, 1))
	return uint64(min(max(n, minMemTable), maxMemTable))
}

// sharedMemTable returns the size of a memtable of the shared database. Its flushes span the rows of all tiers, so
// small ones would cause many compactions.
func (d *Disk) sharedMemTable() uint64 { return max(d.memTable(1), 4<<20) }
