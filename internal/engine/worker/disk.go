package worker

import (
	"errors"
	"time"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

// rewritePeriod returns stage.Context.RewritePeriod. A test harness has none, because its clock jumps and its results
// must not depend on chance.
func (c *Config) rewritePeriod() time.Duration {
	if c.Stepped {
		return 0
	}
	return snapshot.RewritePeriod(c.Checkpoint.EraseWithin)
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
	d, err := ondisk.Open(ondisk.Options{
		Dir: w.cfg.LSM.Dir, Memory: w.cfg.LSM.Memory, Stores: stores, Incremental: true, Logger: w.cfg.Logger,
		Downloads: w.reader.Tables(), PurgeInterval: w.cfg.rewritePeriod(),
	})
	if errors.Is(err, localdisk.ErrNotPrivate) {
		return recovery.AsFatal(err)
	}
	if err != nil {
		return err
	}
	w.disk = d
	return nil
}
