package operator

import (
	"testing"
	"time"
)

func TestRewriteLoadReportsOnceThatRewritesTakeMostOfTheTime(t *testing.T) {
	for _, c := range []struct {
		length, pause time.Duration
		reports       int
	}{
		{time.Second, 100 * time.Millisecond, 1},
		{time.Minute, time.Second, 1},
		{time.Second, 3 * time.Second, 0},
		{time.Minute, time.Hour, 0},
	} {
		var load rewriteLoad
		now, reports := time.Unix(0, 0), 0
		for range 100 {
			if load.add(now, now.Add(c.length)) {
				reports++
			}
			now = now.Add(c.length + c.pause)
		}
		if reports != c.reports {
			t.Errorf("rewrites of %v with pauses of %v: got %d reports, want %d", c.length, c.pause, reports, c.reports)
		}
	}
}
