package operators

import (
	"testing"

	"go.uber.org/goleak"
)

// TestMain finds goroutines left by jobs that ended, failed or crashed.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
