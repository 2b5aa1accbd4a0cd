package lsm

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/spill"
)

// A compaction cannot replace a rewrite: it keeps expired values and the map entries that patches remove, and it skips a
// table that nothing overlaps. So the tier copies the current rows to new tables, and excises the old ones. Pebble deletes
// a table when all its rows are excised.

// rewriteBytes is the least size of a step. Each step leaves a table, which every snapshot lists.
const rewriteBytes = 8 << 20

// rowFunc is the argument of heap.Tier.Rewrite.
type rowFunc = func(key, row []byte) ([]byte, error)

// RewriteSteps implements heap.Tier.
func (t *Tier) RewriteSteps() int {
	switch {
	case t.open() != nil || t.parked != nil: // Rewrite reports the error.
		return 1
	case t.snapshots.Load() > 0: // Excising removes rows from open snapshots too.
		return 0
	}
	return int(max(t.db.Metrics().Total().TablesSize/rewriteBytes, 1))
}

// Rewrite implements heap.Tier.
func (t *Tier) Rewrite(groups keygroup.Range, current rowFunc) error {
	// The commit also closes the iterators, which would keep the old tables.
	if err := errors.Join(t.usable(), t.elements.Commit()); err != nil {
		return err
	}
	if t.parked != nil {
		return t.failOn(t.rewriteParked(groups, current))
	}
	if err := t.flushAndWait(); err != nil {
		return err
	}
	err := t.rewriteRange(pebble.KeyRange{Start: groupKey(groups.First), End: groupKey(groups.Last + 1)}, current)
	if err != nil || !t.spilled.Load() {
		return err
	}
	elements := pebble.KeyRange{Start: spill.GroupKey(groups.First), End: spill.GroupKey(groups.Last + 1)}
	return t.rewriteRange(elements, func(_, row []byte) ([]byte, error) { return row, nil })
}

func (t *Tier) rewriteRange(r pebble.KeyRange, current rowFunc) error {
	l := bulkLoad{tier: t}
	err := t.space.walk(t.db, r.Start, r.End, func(key, row []byte) (more bool, err error) {
		if row, err = current(key, row); err != nil || len(row) == 0 {
			return true, err
		}
		return true, l.Put(key, row)
	})
	if err = errors.Join(err, l.end()); err == nil {
		_, err = t.db.IngestAndExcise(context.Background(), l.files, nil, nil, r)
	}
	if err != nil {
		l.Abort()
		return fmt.Errorf("rewrite the rows: %w", withRemedy(err))
	}
	return t.health.err()
}

// rewriteParked deletes the parked database, and writes all rows to an empty journal. The old rows leave the shared
// database by its purge.
func (t *Tier) rewriteParked(groups keygroup.Range, current rowFunc) error {
	p := t.parked
	p.files = nil
	p.size = 0
	if err := errors.Join(p.journal.reset(), p.dropLinks(), t.disk.fs.RemoveAll(t.dir)); err != nil {
		return err
	}
	kept := &sharedLoad{tier: t, commit: t.commitParked}
	// The new database needs no deletions, which would store their keys.
	dropped := &sharedLoad{tier: t, commit: p.shared.commit}
	first, end := string(groupKey(groups.First)), string(groupKey(groups.Last+1))
	err := t.space.scan(t.db, nil, func(key, row []byte) (err error) {
		if first <= string(key) && string(key) < end {
			row, err = current(key, row)
		}
		switch {
		case err != nil:
			return err
		case len(row) == 0:
			return dropped.Delete(key)
		}
		return kept.Put(key, row)
	})
	return errors.Join(err, kept.Commit(), dropped.Commit())
}
