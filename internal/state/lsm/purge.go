package lsm

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// The shared database and those of ordered stores are read by other goroutines and through snapshots, so no rows can be
// excised from them. Their old rows leave the disk by a regular compaction of the whole database.

// The keys of these rows are below and above all keys of such a database, where no reader looks.
var lowestRow, highestRow = []byte{0}, []byte{0xff, 0xff, 0xff, 0xff, 0xff}

// purgeRegularly calls purge once in each Options.PurgeInterval, until the tier is closed.
func (t *Tier) purgeRegularly() {
	interval := t.disk.o.PurgeInterval
	if interval <= 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.stopPurging = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-t.health.ended:
				return
			case <-tick.C:
				_ = t.purge(ctx) // The listener reports a failed flush or compaction.
			}
		}
	})
}

// purge compacts all tables.
func (t *Tier) purge(ctx context.Context) error {
	// A compaction rewrites only the tables that newer rows overlap. These two rows span all tables.
	b := t.db.NewBatch()
	err := errors.Join(b.Set(lowestRow, nil, nil), b.Set(highestRow, nil, nil), b.Commit(pebble.NoSync), b.Close())
	if err != nil {
		return err
	}
	return t.db.Compact(ctx, lowestRow, highestRow, false)
}
