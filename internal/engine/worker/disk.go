package worker

import (
	"context"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/lsm"
	"github.com/weirstream/weir/internal/state/ordered"
)

// disk is the local disk of the lsm backend. It is an interface because every package that can reach Pebble's types
// through the fields of a Worker would compile Pebble's generic trees again.
type disk interface {
	// addTier opens a tier and completes the options of the store above it. The tier is empty unless it sets o.Filled.
	addTier(ctx context.Context, name string, stored []*lsm.Stored, o *heap.Options) error

	// The other methods are those of lsm.Disk.

	Ordered(name string, small ordered.Store) ordered.Store
	Stream(ctx context.Context, fn func() error) error
	Dir() string
	Close() error
}

type lsmDisk struct{ *lsm.Disk }

func (d lsmDisk) addTier(ctx context.Context, name string, stored []*lsm.Stored, o *heap.Options) error {
	o.Share, o.Turn = d.Share(), d.Turn
	o.AlwaysFlush, o.Incremental = true, true
	if !d.IsWorthReopening(o.Range, stored) {
		o.Tier = d.LazyTier(name)
		return nil
	}
	t, err := d.Reopen(ctx, name, o.Range, stored)
	if err != nil {
		return err
	}
	o.Tier, o.Filled, o.Stored = t, true, t.Stored()
	return nil
}

// openDisk opens the local disk if the job has keyed state and uses the lsm backend.
func (w *Worker) openDisk() error {
	if w.cfg.LSM == nil {
		return nil
	}
	stores := 0
	for _, s := range w.cfg.Plan.Stages {
		for _, n := range s.Nodes {
			switch {
			case n.Keyed && w.cfg.Slot:
				stores++
			case n.Served: // It also has its sorted rows.
				stores += 2 * s.Parallelism
			case n.Keyed:
				stores += s.Parallelism
			}
		}
	}
	if stores == 0 {
		return nil
	}
	d, err := lsm.Open(lsm.Options{
		Dir: w.cfg.LSM.Dir, Memory: w.cfg.LSM.Memory, Stores: stores, Incremental: true, Logger: w.cfg.Logger,
		Downloads: w.reader.Tables().(*lsm.Downloads),
	})
	if err != nil {
		return err
	}
	w.disk = lsmDisk{d}
	return nil
}
