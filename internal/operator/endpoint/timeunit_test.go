package endpoint

import (
	"math"
	"testing"
	"time"
)

func TestWrongUnit(t *testing.T) {
	now := time.Date(2027, 1, 3, 0, 0, 0, 0, time.UTC)
	later := now.AddDate(0, 0, 2)
	for at, want := range map[int64]string{
		now.Unix(): "seconds", now.UnixMicro(): "microseconds", now.UnixNano(): "nanoseconds",
		now.UnixMilli(): "", later.UnixMilli(): "", later.Unix(): "", later.UnixMicro(): "",
		0: "", 5_000: "", -now.Unix(): "", math.MinInt64: "", math.MaxInt64: "",
	} {
		if got, _ := wrongUnit(at, now.UnixMilli); got != want {
			t.Errorf("%d has the unit %q, want %q", at, got, want)
		}
	}
}
