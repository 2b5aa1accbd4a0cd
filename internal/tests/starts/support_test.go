//go:build long

package starts

import (
	"os"
	"testing"

	"github.com/weirstream/weir/runner"
)

// onBrokers runs a test on the broker that inProcess starts, and on that of WEIR_KAFKA.
func onBrokers(t *testing.T, inProcess func(*testing.T) string, test func(t *testing.T, broker func(*testing.T) string)) {
	t.Parallel()
	t.Run("in-process", func(t *testing.T) { test(t, inProcess) })
	t.Run("real", func(t *testing.T) {
		if os.Getenv("WEIR_KAFKA") == "" {
			t.Skip("set WEIR_KAFKA=host:port to run on a real broker")
		}
		test(t, func(*testing.T) string { return os.Getenv("WEIR_KAFKA") })
	})
}

func checkpointsIn(dir string) runner.Option {
	return runner.WithOption("execution.checkpointing.dir", dir)
}

// rarely sets a pause with which the first periodic checkpoint comes after a whole interval.
func rarely() []runner.Option {
	return []runner.Option{
		runner.WithOption("execution.checkpointing.interval", "1 h"),
		runner.WithOption("execution.checkpointing.min-pause", "1 h"),
	}
}
