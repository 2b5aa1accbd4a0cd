package lsm

import (
	"sync"
	"time"

	"github.com/weirstream/weir/internal/state/memory"
)

// This file accounts for the memory of open databases. If Pebble's part of the memory does not cover a database for
// each store, it goes to the shared database. In either case the cached entries make room for each database that stays open.
const (
	// Pebble's part covers a database for each storeMemory bytes. The process has room for freeStores more.
	storeMemory, freeStores = 8 << 20, 4
	// minStoreMemory is the budget for each store below which the smallest caches can exceed the budget.
	minStoreMemory = 128 << 10
	// databaseCost is the memory of an open database: two memtables, and Pebble's structures and goroutines.
	databaseCost = 2*minMemTable*pebbleCost + 512<<10
	// recallInterval is how often the stores are asked to balance an overdrawn budget.
	recallInterval = 100 * time.Millisecond
)

// databases counts the databases that stay open, apart from the shared database.
type databases struct {
	mu   sync.Mutex
	open int
	// release ends the reservation that keeps blocks out of the room for the memtables of unopened databases.
	release func()
	warned  bool
}

// coveredStores returns the number of databases that the memory covers.
func (o *Options) coveredStores() int { return int(o.Memory/storeMemory) + freeStores }

// parks reports whether tiers park their databases while those are small.
func (o *Options) parks() bool { return o.Stores > o.coveredStores() }

// perDatabase returns the bytes that an open database takes from the cached entries, and the room in the cache that it
// gets for its memtables in return. With 256 MB and two stores it takes 8 MB; see memTableShare.
func (o *Options) perDatabase() (cost, room int64) {
	if o.parks() {
		return databaseCost, 2 * minMemTable
	}
	cost = min(o.Memory/memTableShare/2/int64(max(o.Stores, 1)), maxMemTable*pebbleCost)
	return cost, cost / pebbleCost
}

// spareMemTables returns the room in the cache for the memtables of further databases, if some are open.
func (o *Options) spareMemTables(open int) int {
	_, room := o.perDatabase()
	return int(room) * max(o.Stores-open, 0)
}

// countDatabases adds n to the number of databases that stay open.
func (d *Disk) countDatabases(n int) {
	all := &d.databases
	all.mu.Lock()
	defer all.mu.Unlock()
	all.open += n
	cost, _ := d.o.perDatabase()
	d.budget.Withhold(int64(n) * cost)
	// Pebble cannot resize a reservation, so a new one replaces it.
	all.release()
	all.release = d.cache.Reserve(d.o.spareMemTables(all.open))
	exceedsMemory := d.o.parks() && all.open > d.o.coveredStores()
	if exceedsMemory && d.o.Memory != memory.NoBudget && !all.warned {
		all.warned = true
		d.o.Logger.Warn("state.backend.lsm.memory is too small for the number of keyed subtasks with large state, so the process may need more than twice that amount; raise it or lower the parallelism",
			"subtasks", all.open, "bytes", d.o.Memory, "needed_so_far", int64(all.open-freeStores)*storeMemory)
	}
}

// Turn waits until the memory has room for the buffers with which a tier writes the rows of a snapshot, and for
// opening a parked database. The caller must call done afterwards.
func (d *Disk) Turn() (done func()) {
	d.turns <- struct{}{}
	return func() { <-d.turns }
}

// recallUntilClosed makes the stores return the memory that other stores need.
func (d *Disk) recallUntilClosed() {
	tick := time.NewTicker(recallInterval)
	defer tick.Stop()
	for {
		select {
		case <-d.closed:
			return
		case <-tick.C:
			d.budget.Recall()
		}
	}
}
