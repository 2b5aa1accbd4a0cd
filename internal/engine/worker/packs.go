package worker

import "github.com/weirstream/weir/internal/state/snapshot"

const (
	// fewFiles is the number of keyed operator subtasks up to which a job packs no files. Packs would save
	// it few requests.
	fewFiles = 8
	// packBudget is the number of bytes that the packs of one checkpoint may hold in memory, in all processes
	// together.
	packBudget = 16 << 20
	// slotPackBudget limits the share of a slot. Its bytes travel in the control messages of the cluster,
	// which Flink limits to 10 MiB.
	slotPackBudget = 4 << 20
)

// newPacker returns the Packer of a process, or nil if the job stores each file separately.
func newPacker(c *Config) *snapshot.Packer {
	files, slots := 0, 1
	for _, s := range c.Plan.Stages {
		for _, n := range s.Nodes {
			if n.Keyed {
				files, slots = files+s.Parallelism, max(slots, s.Parallelism)
			}
		}
	}
	switch {
	case files <= fewFiles || c.Stepped:
		return nil
	case c.Slot:
		return snapshot.NewPacker(min(packBudget/int64(slots), slotPackBudget))
	}
	return snapshot.NewPacker(packBudget)
}
