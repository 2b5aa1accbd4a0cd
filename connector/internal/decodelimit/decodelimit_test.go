package decodelimit

import (
	"testing"
	"time"
)

func TestLimitFollowsTheCostPerRecord(t *testing.T) {
	var l Limit
	for _, c := range []struct {
		perRecord time.Duration
		want      int
	}{{20 * time.Millisecond, 5}, {time.Microsecond, 1024}, {time.Second, 1}, {0, 1024}} {
		for range 6 {
			n := l.Next(1024)
			l.Observe(n, time.Duration(n)*c.perRecord)
		}
		if got := l.Next(1024); got != c.want {
			t.Errorf("at %v per record the limit is %d, want %d", c.perRecord, got, c.want)
		}
	}
}
