package heap

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// ErrTier is wrapped by the error with which a store panics, or a snapshot fails, when the tier
// fails.
var ErrTier = errors.New("state on disk")

// Tier is the on-disk storage behind a store whose tables are a cache. It holds rows sorted by the
// bytes of their keys. The stage reads and writes it. One goroutine at a time, which need not be the
// stage, may bulk-load rows and take snapshots.
type Tier interface {
	// Fetch calls found for each key that has a row. The keys must be ascending and distinct. row
	// is valid only during the call.
	Fetch(keys [][]byte, found func(i int, row []byte) error) error
	// Scan calls found for each key that begins with prefix.
	Scan(prefix []byte, found func(key, row []byte) error) error
	// ScanHashes is Scan for ascending prefixes that consist of a key group and a hash.
	ScanHashes(prefixes [][]byte, found func(i int, key, row []byte) error) error
	// Elements returns the rows of spilled collections. Only Snapshot and Files include them too.
	Elements() spill.Table
	// Walk calls fn for each key from first on, in order, until fn returns false or an error.
	Walk(first []byte, fn func(key, row []byte) (more bool, err error)) error
	// Change returns an empty write batch, which takes no patches.
	Change() Changes
	// Load returns an empty bulk load. It may be large, and its keys must be added in strictly
	// ascending order. Readers may see its rows before Commit, in which case Abort fails the tier.
	Load() (Changes, error)
	// Snapshot returns a point-in-time view of the tier.
	Snapshot() (TierSnapshot, error)
	// Files begins a snapshot that is stored as files.
	Files() TierFiles
	// Size estimates the bytes taken by the rows whose keys begin with prefix.
	Size(prefix []byte) (int64, error)
	// Maintain lets the tier reorganize itself, and may commit the writes to Elements. The stage calls it regularly,
	// while no Changes are open and no snapshot is being flushed. cached is the size of the store in bytes.
	Maintain(cached int64) error
	// Successor returns a new, empty tier on the same disk.
	Successor() Tier
	// NewFile creates a temporary file on the same disk. The file may outlive the tier.
	NewFile() (LocalFile, error)
	// LocalFileBytes returns the size of the temporary files of all tiers on the same disk.
	LocalFileBytes() int64
	// Close deletes all data of the tier. All snapshots must be closed first. Any goroutine may
	// call it.
	Close()
}

// LocalFile is a temporary file that is written once and then read. No checkpoint refers to it. Its errors wrap ErrTier.
type LocalFile interface {
	// Append adds bytes at the end.
	Append(p []byte) error
	// Seal ends the writing. Afterwards any goroutine may call ReadAt and Damaged.
	Seal() error
	// ReadAt fills p. It does not notice changed bytes, so the caller must have a checksum for them.
	ReadAt(p []byte, offset int64) error
	// Damaged returns the error for a checksum that does not match.
	Damaged() error
	// Remove deletes the file. It must be the last call, also after an error.
	Remove()
}

// Rows receives rows and deletions. It does not retain keys or rows after a call.
type Rows interface {
	// Put replaces the row of a key. If IsPatch(row), it appends to the key's row instead, which
	// must exist; readers then receive the concatenation.
	Put(key, row []byte) error
	Delete(key []byte) error
}

// Changes is a set of writes that Commit applies to a tier atomically. The caller must end it with
// either Commit or Abort.
type Changes interface {
	Rows
	Commit() error
	Abort()
}

// TierSnapshot is a point-in-time view of a tier. It is not safe for concurrent use.
type TierSnapshot interface {
	// Scan calls found for each key that begins with prefix.
	Scan(prefix []byte, found func(key, row []byte) error) error
	Close() error
}

// TierFiles is the set of files that make up a tier at one point in time. It is not safe for
// concurrent use.
type TierFiles interface {
	// Overlay returns a writer of rows that supersede the tier's rows when the files are restored.
	// The tier itself does not receive them. Write them in ascending order, before Capture.
	Overlay() Rows
	// Capture records the current files. The tier must not change during the call. Call it before
	// Format, List and Open.
	Capture() error
	// Format names the format of the files, whose rows have a layout. A restore checks it.
	Format(layout []snapshot.State) string
	List() []TierFile
	// Open returns a reader that fails before its end unless it has the content that the tier wrote.
	Open(name string) (io.ReadCloser, error)
	// Close releases the files.
	Close() error
}

// TierFile is a file of a tier.
type TierFile struct {
	Name string
	// Immutable is true if later captures may list the same file. Other files belong to this capture only.
	Immutable bool
	// Exclusive is true if the file is stored in the directory of the snapshot, and not among the shared files.
	Exclusive bool
	// Size and CRC, a CRC32C, identify the content that the tier wrote.
	Size int64
	CRC  uint32
}

// Cache is the state that a store needs to act as the cache of a tier.
type Cache struct {
	store *core
	tier  Tier
	share *memory.Share
	// layout is Options.Layout, and is not nil.
	layout []snapshot.State
	// alwaysFlush is Options.AlwaysFlush.
	alwaysFlush bool
	// awaitTurn is Options.Turn.
	awaitTurn func() (done func())
	stored    storedFiles
	// batch numbers the batches, in steps of batchStep. It wraps around.
	batch uint32
	// flushed is the number of the newest snapshot that the tier fully contains. lastFlush is the
	// newest flush that was started.
	flushed   uint32
	lastFlush *dirtyFlush
	// written is true once anything has been, or is being, written to the tier.
	written bool
	groups  []cachedGroup
	// changes holds the uncommitted evictions, or nil. changeBytes is their size.
	changes     Changes
	changeBytes int
	turnover    turnover
	// arena is the number of bytes charged to the share for the arena. turn is the next key group
	// to evict from when the arena is full.
	arena int64
	turn  int
	// vacated is the size of the arena that vacateArena could not free.
	vacated int
	// wheels is the number of bytes charged for the timer wheels.
	wheels int64
	// keepsByTime is true while an operator keeps its state by time within the share; see ChargeByTime.
	keepsByTime bool
	// leaving is the state of the search for the moment at which the tier can be dropped.
	leaving leaving
	// trimmed is the arena's live bytes after the last trim. growth is what recent batches have added to
	// that per key, and rowBytes is the mean size of recent rows.
	trimmed, growth, rowBytes int
	heavy                     heavyKey

	// spill is nil if no collection can spill. The next collection that grows is measured once the arena
	// has allocated nextCheck bytes.
	spill     *spill.Store
	nextCheck uint64
	random    rand.PCG
	// measured is true once all cached collections have been measured.
	measured      bool
	evictedTimers timerCounts
	// bound is the arena's live bytes after the last fetch for a batch or for timers.
	bound int
	// missing holds the indexes of the batch's keys that have no entry. keys holds the row keys to
	// fetch for them, backed by keyBuf, and found their new entries.
	missing []int
	keyBuf  []byte
	keys    [][]byte
	found   []entry.Ptr
	row     []byte
	rows    rowParser
	large   largeRows
	// pruned is a buffer of pruneRow.
	pruned []byte
	// restoring buffers the sections of group until the key group is complete.
	restoring []storedSection
	group     int
	restored  []bool
	// resident counts the groups that were restored into their tables.
	resident int
	// diverter is nil unless Divert was called.
	diverter Diverter
}

// cachedGroup is the cache state of a key group.
type cachedGroup struct {
	// partial is true if the tier may have rows for keys without an entry.
	partial bool
	// hand is the position of the eviction clock's hand. visited holds, for each page, the batch in
	// which the hand last passed it.
	hand    uint32
	visited []uint32
	// cursor is the position at which the next round of evictions begins.
	cursor uint32
	// vacant counts entries that wait for their deletion to be written.
	vacant uint32
}

// newCache returns the cache of a store that has a tier. spills is nil if no collection can spill.
func newCache(store *core, o *Options, spills *spill.Store) *Cache {
	c := &Cache{
		store: store, tier: o.Tier, share: o.Share, spill: spills,
		layout: o.Layout, alwaysFlush: o.AlwaysFlush, awaitTurn: o.Turn,
		batch:    batchStep,
		leaving:  leaving{allowed: o.Incremental && !o.Share.IsNone(), wait: minLeaveWait},
		groups:   make([]cachedGroup, o.Range.Len()),
		restored: make([]bool, o.Range.Len()),
	}
	c.stored.init(o.Stored)
	c.growth = c.bufferBytes() / firstBatch
	if spills != nil {
		spills.Options = spill.Options{
			Table: o.Tier.Elements(), Host: spillHost{c}, Arena: store.arena,
			Groups: store.groups, MaxParallelism: store.max,
		}
	}
	return c
}

// Cache returns the store's cache, or nil if the store has no tier.
func (c *core) Cache() *Cache { return c.cache }

// disown leaves the tier to the caller of New, which still owns it if New fails.
func (c *Cache) disown() { c.tier = nil }

// closeShare returns the store's memory to the budget.
func (c *Cache) closeShare() { c.share.Close() }

// closeTier closes the tier, once no snapshot reads it.
func (c *Cache) closeTier() {
	if c.tier != nil {
		c.tier.Close()
	}
}

// mayHaveRows reports whether the tier may have rows for the keys of a table that have no entry.
func (c *Cache) mayHaveRows(g int) bool { return c.groups[g].partial }

// vacantIn estimates the number of entries of a table that only wait for their deletion to be written.
func (c *Cache) vacantIn(g int) uint32 { return c.groups[g].vacant }

// noteResize records that a table has moved from an array with old positions to its present one.
func (c *Cache) noteResize(g int, old uint32) {
	positions := c.store.tables[g].positions()
	if positions < old {
		// The old cursor may be beyond the end of the smaller table.
		c.groups[g].cursor = 0
	}
	c.share.Add(c.store.bytesOf(positions) - c.store.bytesOf(old))
}

// panicOnTierError panics if err is not nil, which fails the task.
func (c *Cache) panicOnTierError(err error) {
	if err != nil {
		c.store.arena.Fail(c.tierError(err))
	}
}

func (c *Cache) tierError(err error) error {
	return fmt.Errorf("operator %q: %w: %w", c.store.operator, ErrTier, err)
}

// deferRemoval reports whether an empty entry must stay until its deletion is written to the tier.
// If so, it counts the entry as vacant.
func (c *Cache) deferRemoval(group int, p entry.Ptr) bool {
	if !c.written || c.store.metaOf(p).seq&inTierBit == 0 {
		return false
	}
	c.groups[group].vacant++
	return true
}

// A row key is the key group (2 bytes), the hash (4 bytes), both big-endian, and the encoded key.

const (
	groupBytes  = 2
	prefixBytes = groupBytes + 4
	// MinRowKey is the length in bytes of the shortest row key.
	MinRowKey = prefixBytes
)

// appendPrefix appends the common prefix of all row keys with this hash.
func appendPrefix(dst []byte, group int, hash uint32) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(group))
	return binary.BigEndian.AppendUint32(dst, hash)
}

// appendRowKey appends the row key of an entry.
func (c *Cache) appendRowKey(dst []byte, group int, p entry.Ptr, v memory.View) []byte {
	return append(appendPrefix(dst, group, *entry.Hash(p)), c.store.encodedKey(p, v)...)
}
