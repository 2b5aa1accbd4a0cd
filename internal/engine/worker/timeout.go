package worker

import (
	"runtime"
	"time"
)

// Two mechanisms gain speed by making a snapshot take longer. This file keeps them within the job's checkpoint timeout.
const (
	// A checkpoint writes all spilled records of a join. A storage is expected to take spillRate bytes per second from each
	// CPU. So a subtask with a CPU of its own may spill 1.2 GB with the default timeout, and 20 MB with one of 10 s.
	spillRate = 2e6
	// The long queues of an initial load can delay a barrier by 8 s, which is a fifteenth of longQueuesTimeout.
	longQueuesTimeout = 2 * time.Minute
)

// maxSpilled returns stage.Context.MaxSpilled for a stage with a parallelism.
func (c *Config) maxSpilled(parallelism int) int64 {
	cpus := 1.0
	if !c.Slot {
		cpus = min(cpus, float64(runtime.GOMAXPROCS(0))/float64(parallelism))
	}
	return int64(c.Checkpoint.Timeout.Seconds() * cpus * spillRate)
}

// allowsLongQueues returns stage.TaskConfig.LongQueuesInLoad.
func (c *Config) allowsLongQueues() bool { return c.Checkpoint.Timeout >= longQueuesTimeout }
