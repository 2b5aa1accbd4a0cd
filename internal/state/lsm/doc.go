// Package lsm is the LSM tier: it keeps the keyed state that does not fit in memory in Pebble
// databases on local disk. Package heap provides the cache in front of it and defines the rows.
//
// A Disk holds the resources of one attempt: a private directory, a block cache and the memory
// budget of its stores. Each store has a Tier in that directory, which is one Pebble database and
// implements heap.Tier. The database is created when the store first needs it. If the memory does not
// cover an open database for each store, the small databases are parked (parked.go).
//
// # Order of calls
//
//  1. Open, once per attempt.
//  2. For each store: Disk.Share, and either Disk.LazyTier for an empty tier or Disk.Reopen to restore
//     a native snapshot (see NewStored). Pass both to heap.New; the store then closes the tier.
//  3. Disk.Close, which waits until all tiers are closed.
//
// OpenSnapshot reads a native snapshot directly from checkpoint storage and needs no Disk.
//
// # Invariants
//
//   - Local files do not outlive the attempt; only checkpoints are durable. So the write-ahead log
//     is off and no file is synced. The next Open of the same root removes the directories of
//     killed processes.
//   - The disk is not trusted. Every access goes through checkedFS, so the read of a file that is missing,
//     shortened or replaced fails.
//   - A failed flush, a failed manifest write, a lost file or a corrupt block fails the tier permanently
//     (health.go). The attempt fails, but the process does not exit or hang.
//   - Old rows leave the files by Tier.Rewrite (rewrite.go), or by a regular compaction (purge.go).
//   - Table files are immutable, so snapshots may share them. A local file is never a hard link to a file
//     in checkpoint storage, but a restored table may be one to the local copy (see Downloads).
package lsm
