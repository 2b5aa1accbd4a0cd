package local_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/weirstream/weir/internal/testutil/testparallel"
)

// TestMain finds goroutines left by jobs that ended, failed, were cancelled
// or suspended.
func TestMain(m *testing.M) {
	testparallel.AtLeast(4)
	goleak.VerifyTestMain(m)
}
