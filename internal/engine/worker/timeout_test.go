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
	}{
		{10 * time.Minute, 1, false, 1200e6},
		{10 * time.Minute, 8 * cpus, false, 1200e6 * int64(cpus)},
		{10 * time.Minute, 8 * cpus, true, 1200e6},
		{10 * time.Second, 1, false, 20e6},
	} {
		cfg := Config{Checkpoint: checkpoint.Options{Timeout: c.timeout}, Slot: c.slot}
		if spilled := cfg.maxSpilled(c.parallelism); spilled != c.spilled {
			t.Errorf("%+v: got %d bytes", c, spilled)
		}
	}
}
