package window_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/window"
)

func TestInvalidBatchTrigger(t *testing.T) {
	for want, trigger := range map[string]window.Trigger{
		"batch of 0 records": window.BatchTrigger(0, time.Second),
		"batch wait 0s":      window.BatchTrigger(1, 0),
		"whole number":       window.BatchTrigger(1, time.Microsecond),
	} {
		expect.Error(t, trigger.(interface{ Err() error }).Err(), want)
	}
}
