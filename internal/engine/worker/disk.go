package worker

import "github.com/weirstream/weir/internal/state/ondisk"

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
		Downloads: w.reader.Tables(),
	})
	if err != nil {
		return err
	}
	w.disk = d
	return nil
}
