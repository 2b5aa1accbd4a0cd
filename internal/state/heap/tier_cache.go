package heap

import (
	"fmt"
	"math/rand/v2"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// Cache makes the tables of a store a write-back cache of a tier. It loads the keys that are missing, evicts others
// (tier_policy.go), and keeps the store within its share of the memory budget.
//
// Its code is in the files tier*.go. The other files of the package use none of its fields, and only these methods:
//
//	life:      restoreFromTier, disown, closeShare, closeTier
//	batches:   batchLimit, bind, hasGrown, endBatch, trim
//	entries:   markNew, noteChange, isDirty, deferRemoval
//	tables:    noteResize, vacantIn, removeVacant
//	timers:    beginGrowth, loadDue, loadRef, pin, isAbsent, dropAll
//	snapshots: finishSpills, startFlush, recordFlush
//	rewrites:  rewriteSteps, rewrite
//	restoring: beginGroup, putRestored, endRestoredKey, tierError
//	reading:   mayHaveRows, tierKeys, peekRow, peekHeads, peekSpilled
//
// Package operator calls the exported methods. The stage's goroutine owns the Cache. The encoder of a snapshot uses only
// the fields that never change, and those that are marked as shared.
type Cache struct {
	store *core
	// tier changes only in LeaveTier, when no snapshot exists.
	tier  Tier
	share *memory.Share
	// layout is Options.Layout, and is not nil.
	layout []snapshot.State
	// alwaysFlush lets snapshots be stored as the files of the tier; see Options.AlwaysFlush.
	alwaysFlush bool
	// awaitTurn limits the number of stores that flush at once; see Options.Turn.
	awaitTurn func() (done func())

	// What the tier holds.

	// written is true once anything has been, or is being, written to the tier.
	written bool
	groups  []cachedGroup
	// flushed is the number of the newest snapshot that the tier fully contains. lastFlush is the newest flush that was
	// started.
	flushed       uint32
	lastFlush     *dirtyFlush
	evictedTimers timerCounts
	// stored and large are shared with the encoders, and have their own locks.
	stored storedFiles
	large  largeRows
	// leaving is the state of the search for the moment at which the tier can be dropped.
	leaving leaving

	// Eviction.

	// batch numbers the batches, in steps of batchStep. It wraps around.
	batch uint32
	// nextTable is the next table to evict from when the arena is full.
	nextTable int
	turnover  turnover
	heavy     heavyKey
	// changes holds the uncommitted evictions, or nil. changeBytes is their size.
	changes     Changes
	changeBytes int

	// Memory (tier_budget.go). All sizes are in bytes.

	// arena and wheels are what the share is charged for the arena and for the timer wheels.
	arena, wheels int64
	// vacated is the size of the arena that vacateArena could not free.
	vacated int
	// keepsByTime is true while an operator keeps its state by time within the share; see ChargeByTime.
	keepsByTime bool
	// trimmed is the arena's live bytes after the last trim, and bound after the last fetch for a batch or for timers.
	trimmed, bound int
	// growth is what recent batches have added to the arena per key, and rowBytes is the mean size of recent rows.
	growth, rowBytes int

	// Spilling (tier_spill.go).

	// spill is nil if no collection can spill.
	spill *spill.Store
	// The next collection that grows is measured once the arena has allocated nextCheck bytes.
	nextCheck uint64
	random    rand.PCG
	// measured is true once all cached collections have been measured.
	measured bool

	// Restoring (tier_restore.go).

	// restored is true for each table whose key group has begun.
	restored []bool
	// resident counts the groups that were restored into their tables.
	resident int
	// diverter is nil unless Divert was called.
	diverter Diverter

	// Buffers, whose content is valid only within one operation.

	// missing holds the indexes of the batch's keys that have no entry. keys holds the row keys to fetch for them,
	// backed by keyBuf, and found their new entries.
	missing []int
	keyBuf  []byte
	keys    [][]byte
	found   []entry.Ptr
	row     []byte
	rows    rowParser
	// pruned is a buffer of pruneRow.
	pruned []byte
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
	// The size of the entries is unknown yet, so the batches begin small; see batchLimit.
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
