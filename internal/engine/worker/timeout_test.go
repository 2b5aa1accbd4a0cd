package worker

import (
	"runtime"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
)

func TestShortTimeoutBoundsWhatASnapshotWaitsFor(t *testing.T) {
	cpus := runtime.GOMAXPROCS(0)
	for _, c := range []struct {
		timeout     time.Duration
		parallelism int
		slot        bool
		spilled     int64
		longQueues  bool
	}{
		{10 * time.Minute, 1, false, 1200e6, true},
		{10 * time.Minute, 8 * cpus, false, 1200e6 * int64(cpus), true},
		{10 * time.Minute, 8 * cpus, true, 1200e6, true},
		{10 * time.Second, 1, false, 20e6, false},
	} {
		cfg := Config{Checkpoint: checkpoint.Options{Timeout: c.timeout}, Slot: c.slot}
		if spilled, long := cfg.maxSpilled(c.parallelism), cfg.allowsLongQueues(); spilled != c.spilled || long != c.longQueues {
			t.Errorf("%+v: got %d bytes and %t", c, spilled, long)
		}
	}
}
