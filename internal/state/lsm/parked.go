package lsm

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// An open database takes about a megabyte however few rows it has. So in a job with many stores, a tier with few
// rows parks its database: it keeps the database closed, reads and writes a copy of the rows in the shared
// database, and appends each write to a journal. Before a snapshot takes the files, the tier opens its database for a
// moment and applies the journal, unless that is small enough for the overlay (parked_capture.go). The format of a
// snapshot therefore does not depend on whether a database is parked.
//
// The parked database and the journal together always have the same rows as the tier's key space.
const (
	// A database is not parked if its files or the cache of its store exceed maxParked bytes. A journal of that
	// size is applied without a snapshot.
	maxParked = 8 << 20
	// Level 0 of a parked database is compacted when it has parkedTables tables, into a level of parkedBaseLevel bytes.
	// A job may have a thousand such databases, and each then rewrites at most 16 KiB per checkpoint beyond its changes.
	parkedTables, parkedBaseLevel = 8, 128 << 10
	// updateMemTable is the size of the memtables through which a journal is applied.
	updateMemTable = 1 << 20
)

// parked describes a parked database. It belongs to the goroutine that may write to the tier.
type parked struct {
	shared  *sharedDatabase
	journal journal
	// files lists the tier's directory. It is empty until the database is created. size is that of the tables.
	files []string
	size  int64
	// links has the files for snapshots, or is nil if no snapshot has needed them since they have changed.
	links *links
	// overlaid counts the bytes of the journal in the overlays since the last update; see maxOverlaid.
	overlaid int64
}

// exists reports whether the database has been created.
func (p *parked) exists() bool { return len(p.files) > 0 }

// commitParked commits a batch of the shared database, and closes it.
func (t *Tier) commitParked(b *pebble.Batch) error {
	err := t.health.err()
	if err == nil {
		err = t.parked.journal.add(b.Repr())
	}
	if err != nil {
		return errors.Join(t.failOn(err), b.Close())
	}
	return t.failOn(t.parked.shared.commit(b))
}

// failOn makes an error permanent, because the two copies of the rows may differ after it.
func (t *Tier) failOn(err error) error {
	if err == nil {
		return nil
	}
	t.health.fail(err)
	return t.health.err()
}

// maintainParked bounds the journal, and permanently opens a database that has become large.
func (t *Tier) maintainParked(cached int64) error {
	limit := t.disk.maxParked
	// A tier that is not open yet then opens its own database at once.
	if cached > limit && !t.large.Load() {
		t.large.Store(true)
	}
	p := t.parked
	if p == nil || max(cached, p.size, p.journal.size) <= limit {
		return nil
	}
	// These writes must be in the journal before it is applied.
	if err := t.elements.Commit(); err != nil {
		return err
	}
	defer t.disk.Turn()()
	// If only the journal was too large, the database stays parked.
	if err := t.update(); err != nil || max(cached, p.size) <= limit {
		return err
	}
	t.elements.batch = nil // It is empty, and belongs to the shared database.
	t.openErr = errors.Join(t.leaveShared(), t.openDatabase(forStore))
	if t.openErr != nil {
		return t.openErr
	}
	return t.openManifest()
}

// openManifest makes a change without effect; see cut.
func (t *Tier) openManifest() error {
	return t.db.Excise(context.Background(), pebble.KeyRange{Start: lastKey, End: slices.Concat(lastKey, lastKey)})
}

// update brings the parked database up to date.
func (t *Tier) update() error {
	p := t.parked
	if err := t.usable(); err != nil {
		return err
	}
	// A snapshot needs a manifest, so the first update creates the database even if there is nothing to apply.
	if p.exists() && p.journal.size == 0 {
		return nil
	}
	p.overlaid = 0
	if err := p.dropLinks(); err != nil {
		return t.failOn(err)
	}
	own, err := t.disk.openTier(t.name, t.dir, forUpdate)
	if err != nil {
		return t.failOn(err)
	}
	if err := errors.Join(own.openManifest(), p.journal.replay(t.space, own), p.journal.reset()); err != nil {
		own.Close()
		return t.failOn(err)
	}
	return t.failOn(p.park(own))
}

// park closes a database, and leaves only the files of its current state in its directory.
func (p *parked) park(own *Tier) error {
	fs := own.disk.fs
	next := own.dir + "-next"
	err := own.flushAndWait()
	if err == nil {
		err = own.finishCompactions()
	}
	if err == nil {
		p.size = own.db.Metrics().Total().TablesSize
		err = errors.Join(own.db.Checkpoint(next), own.health.err())
	}
	own.Close()
	if err == nil {
		err = fs.Rename(next, own.dir)
	}
	if err != nil {
		return errors.Join(err, fs.RemoveAll(next))
	}
	p.files, err = fs.List(own.dir)
	return err
}

// finishCompactions waits until no compaction runs. Closing the database would waste one, and each update would then
// begin it again. Pebble retries a failed compaction forever, so a failure ends the wait; the listener has logged it.
func (t *Tier) finishCompactions() error {
	tick := time.NewTicker(time.Millisecond) // Pebble reports the end of a compaction before it stops counting it.
	defer tick.Stop()
	for {
		m := t.db.Metrics().Compact
		if m.NumInProgress == 0 || m.FailedCount > 0 {
			return nil
		}
		select {
		case <-tick.C:
		case <-t.health.ended:
			return t.health.err()
		}
	}
}

// parkRestored returns a tier with the rows of a database that was opened forUpdate. It closes own.
func (d *Disk) parkRestored(own *Tier) (*Tier, error) {
	t := d.newTier(own.name, own.dir)
	t.stored = own.stored
	t.patched.Store(own.patched.Load())
	t.spilled.Store(own.spilled.Load())
	err := t.open()
	if err == nil {
		// The parked database already has these rows, so they bypass the journal.
		l := &sharedLoad{tier: t, commit: t.parked.shared.commit}
		err = errors.Join(own.Scan(nil, l.Put), l.Commit())
	}
	if err == nil {
		err = t.parked.park(own)
	} else {
		own.Close()
	}
	if err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}
