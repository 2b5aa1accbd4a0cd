package worker

import (
	"runtime"
	"time"
)

// Two mechanisms gain speed by making a snapshot take longer. This file keeps them within the job's checkpoint timeout.
const (
	// A checkpoint writes all spilled records of the joins. A storage is expected to take spillRate bytes per second from each
	// subtask that has a CPU. So a job on two CPUs may spill 2.4 GB with the default timeout, and 40 MB with one of 10 s.
	spillRate = 2e6
	// The long queues of an initial load can delay a barrier by 8 s, which is a fifteenth of longQueuesTimeout.
	longQueuesTimeout = 2 * time.Minute
)

// maxSpilled returns stage.Context.MaxSpilled for a stage with a parallelism.
func (c *Config) maxSpilled(parallelism int) int64 {
	writers := 1
	if !c.Slot {
		writers = min(parallelism, runtime.GOMAXPROCS(0))
	}
	return int64(c.Checkpoint.Timeout.Seconds()*spillRate) * int64(writers)
}

// allowsLongQueues returns stage.TaskConfig.LongQueuesInLoad.
func (c *Config) allowsLongQueues() bool { return c.Checkpoint.Timeout >= longQueuesTimeout }
