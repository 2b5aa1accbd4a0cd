// Package heap is the keyed state backend that keeps state in memory. It also serves as the cache
// in front of the LSM backend.
//
// A Store holds the state of one operator in one subtask: one open-addressing hash table per key
// group. The positions of a table hold the entries themselves (see package entry); variable-size
// parts are in an arena. Bind resolves a whole batch of keys at once. After that, every state
// access is a plain memory access to the current entry.
//
// # Order of calls
//
// The stage's goroutine owns the Store and makes these calls:
//
//  1. New.
//  2. To restore: the calls of Loader.
//  3. For each batch: Bind, Seek for each record, then Release.
//  4. Between batches: AdvanceEventTime and AdvanceProcessingTime to fire timers, and Freeze at a
//     barrier.
//  5. Close.
//
// Freeze returns a Frozen, which another goroutine can write while the stage continues. That
// goroutine calls FlushDirty, then EncodeGroup for each key group (or Chain.Store, or StoreNative),
// and finally Release.
//
// # Invariants
//
//   - Entries move when a table is resized or an entry is removed. A pointer to an entry is valid only
//     during its batch or timer callback.
//   - The stage calls preserve on a position before it writes to the position.
//   - Between batches every entry holds some state. The exception is a cached entry whose deletion
//     has not been written to the tier yet.
//   - An entry with timers has a live reference in the timer wheel, at or before its earliest timer
//     (timers.go).
//
// # Table layout
//
// The high bits of a key's hash give its home position, so positions are in hash order. A colliding
// key takes the next free position, at most maxProbe positions further on. If there is none, the
// key is displaced to a secondary home. That home comes from a randomly seeded hash, so keys that
// were chosen to collide cannot cause long probes. Keys that are inserted in hash order are also
// displaced for a while (cluster.go). tablesize.go decides when and how far a table grows.
//
// # Snapshots
//
// Snapshots are copy-on-write: Freeze makes all tables part of a snapshot and copies nothing. The
// encoder reads a table one page of 64 positions at a time, under the page's lock. Before the stage
// first writes to a position, it saves the entry for every pending snapshot that has not read the
// page yet, and marks the position as taken under the same lock (preserve.go). The encoder reads
// the saved entry instead. Saved entries are freed as the encoder finishes their tables. When a
// table grows, the snapshots keep the old array.
//
// An operator may keep state that expires outside the tables, ordered by time. A snapshot then merges it
// with the entries (frozen_bytime.go). Such state can itself be a store, which Drain empties by a scan.
//
// With Options.Logged, keys that are written only once are in logs instead of the tables (logged*.go).
//
// With Options.Incremental, a snapshot can be written as a delta against an earlier snapshot
// (delta*.go, entrymeta.go).
//
// # Maintenance
//
// After each batch, the store sweeps some positions for expired state (expire.go). After a batch or an advance, and in
// Tidy, it returns the memory of a past peak (shrink.go). Rewrite takes removed data out of its files (rewrite*.go).
//
// # The cache of the LSM tier
//
// With Options.Tier, the tables are a write-back cache of rows on local disk (package lsm). The
// files tier*.go hold this code. The other files call it only if the store has a tier, so you can
// skip them to understand the in-memory backend.
//
//	tier.go            the Tier interface
//	tier_cache.go      the type Cache, and the calls that the other files make
//	tier_row.go        the encoding of an entry as a row, and row keys
//	tier_layout.go     the order of the states in a row
//	tier_patch.go      appending the changes of large maps to their rows
//	tier_fetch.go      loading the keys that a batch misses
//	tier_peek.go       reading a row without loading it
//	tier_policy.go     which entries may be evicted
//	tier_evict.go      eviction by the clock algorithm, and write-back
//	tier_round.go      evicting from all tables into one bulk load
//	tier_heavy.go      keeping one key with a large row cached
//	tier_budget.go     keeping the arena and the batches within the share
//	tier_recall.go     returning memory that other stores need
//	tier_bytime.go     the memory of state that is kept by time
//	tier_loadbytime.go writing state that is kept by time to the tier
//	tier_leave.go      dropping the tier when the state fits in memory again
//	tier_spill.go      when collections move to rows of their own (package spill)
//	tier_timers.go     loading evicted keys whose timers are due
//	tier_prefetch.go   loading the keys of the next timers in row order
//	tier_expire.go     the TTL sweep over rows on disk
//	tier_rewrite.go    replacing the rows of key groups, so that removed data leaves the files
//	tier_dirty.go      per-page bitmaps of dirty entries
//	tier_flush.go      writing dirty entries to the tier for a snapshot
//	tier_encode.go     writing a canonical snapshot from the tier
//	tier_files.go      storing a snapshot as the tier's own files
//	tier_restore.go    restoring from a canonical snapshot
//	tier_reopen.go     restoring from a tier that already has rows
//
// An entry in a table always takes precedence over the row of the same key. While a snapshot's
// flush is in progress, the stage does not write to the tier and evicts only clean entries.
package heap
