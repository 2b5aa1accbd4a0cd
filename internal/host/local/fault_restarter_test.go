package local

import (
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/coord"
)

// A long attempt whose regions failed repeatedly does not count as healthy, so the back-off is not
// reset.
func TestRegionsCountForTheBackOff(t *testing.T) {
	t.Parallel()
	j := &Job{restarter: coord.NewRestarter(checkpoint.ExponentialDelay{
		Initial: time.Second, Max: time.Hour, Multiplier: 2, ResetAfter: time.Minute, Attempts: 1,
	}, func() float64 { return 0.5 })}
	long := time.Now().Add(-time.Hour)
	if _, ok := j.restartAfter(long); !ok {
		t.Fatal("no restart")
	}
	j.restarted() // a region restart
	if d, ok := j.restartAfter(long); ok {
		t.Errorf("a second restart, after %v, where one is allowed", d)
	}
}
