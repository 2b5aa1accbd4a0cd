package lsm

import (
	"cmp"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/heap"
)

// role is the purpose for which a database is open.
type role int

const (
	// forStore is the database of one store, which stays open.
	forStore role = iota
	// forAll is the shared database.
	forAll
	// forUpdate is a parked database that is open for a moment.
	forUpdate
)

// LazyTier is like Tier, but takes no resources until the tier is first used, and may then park its database. A
// store does not use its tier while all its state fits in memory.
func (d *Disk) LazyTier(name string) *Tier { return d.newTier(name, d.newDir(name)) }

// Successor implements heap.Tier.
func (t *Tier) Successor() heap.Tier { return t.disk.LazyTier(t.name) }

func (d *Disk) newTier(name, dir string) *Tier {
	t := &Tier{disk: d, name: name, dir: dir, health: newHealth()}
	t.elements = elements{tier: t, unsorted: newUnsorted(d.budget)}
	d.open.Add(1)
	return t
}

// openTier opens the database in dir, and creates it if it does not exist.
func (d *Disk) openTier(name, dir string, r role) (*Tier, error) {
	t := d.newTier(name, dir)
	t.opening.Do(func() { t.openErr = t.openDatabase(r) })
	if t.openErr != nil {
		t.Close()
		return nil, t.openErr
	}
	return t, nil
}

// open must precede each use of the database. Its first call provides the database. A failure is permanent.
func (t *Tier) open() error {
	t.opening.Do(t.provideDatabase)
	return t.openErr
}

// openForElements is open for the stage's write of an element. If that is the first use, the tier is empty and has no
// other writer, so it gets a filter without a scan.
func (t *Tier) openForElements() error {
	t.opening.Do(func() {
		t.replaceFilter(t.filterSize(t.filter.cachedKeys))
		t.provideDatabase()
	})
	return t.openErr
}

func (t *Tier) provideDatabase() {
	if t.disk.o.parks() && !t.large.Load() {
		t.openErr = t.joinShared()
	} else {
		t.openErr = t.openDatabase(forStore)
	}
}

// usable is like open, but also returns the fatal error of the database.
func (t *Tier) usable() error {
	if err := cmp.Or(t.open(), t.health.err()); err != nil || t.parked == nil {
		return err
	}
	// The rows of a parked tier are read from the shared database, which has a health of its own.
	return t.parked.shared.tier.health.err()
}

func (t *Tier) openDatabase(r role) error {
	options := t.disk.options(t.name, t.dir, t.health, r)
	db, err := pebble.Open(t.dir, options)
	if err != nil {
		return fmt.Errorf("open local state %s: %w", t.dir, withOpenRemedy(err))
	}
	t.db = db
	t.options = options
	t.role = r
	if r == forStore {
		t.disk.countDatabases(1)
	}
	return nil
}

// failedChanges is the write batch of a database that could not be opened.
type failedChanges struct{ err error }

func (c failedChanges) Put(_, _ []byte) error { return c.err }
func (c failedChanges) Delete([]byte) error   { return c.err }
func (c failedChanges) Commit() error         { return c.err }
func (failedChanges) Abort()                  {}
