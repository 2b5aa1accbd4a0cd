package worker

import "runtime"

// spillRate keeps a checkpoint, which writes all spilled records of the joins, within its timeout. A storage is
// expected to take spillRate bytes per second from each subtask that has a CPU. So a job on two CPUs may spill 2.4 GB
// with the default timeout, and 40 MB with one of 10 s.
const spillRate = 2e6

// maxSpilled returns stage.Context.MaxSpilled for a stage with a parallelism.
func (c *Config) maxSpilled(parallelism int) int64 {
	writers := 1
	if !c.Slot {
		writers = min(parallelism, runtime.GOMAXPROCS(0))
	}
	return int64(c.Checkpoint.Timeout.Seconds()*spillRate) * int64(writers)
}
