package stage

import (
	"testing"
	"time"
)

func TestResultsAreHeldForABoundedTime(t *testing.T) {
	for name, c := range map[string]struct {
		busy bool
		// The task has waited for a consumer before the first flush, and a load brings input until loadsFor.
		waited, loadsFor, want time.Duration
	}{
		"idle":          {},
		"busy":          {busy: true, want: busyHold},
		"short wait":    {waited: time.Millisecond, want: pressureFactor * time.Millisecond},
		"long wait":     {waited: time.Minute, want: maxHold},
		"pause in load": {loadsFor: 50 * time.Millisecond, want: 50*time.Millisecond + busyHold},
		"long load":     {loadsFor: time.Minute, want: maxHold},
	} {
		var h hold
		start, held := time.Unix(1e9, 0), time.Duration(0)
		h.waited(c.waited, start)
		for ; held < time.Minute; held += time.Millisecond {
			var lastLoad time.Time
			if c.loadsFor > 0 {
				lastLoad = start.Add(min(held, c.loadsFor))
			}
			h.offer(c.busy)
			h.beginFlush()
			h.extend(start.Add(held), lastLoad)
			h.endFlush()
			if !h.active() {
				break
			}
		}
		if held != c.want || !h.since.IsZero() {
			t.Errorf("%s: results are held for %v since %v, want %v", name, held, h.since, c.want)
		}
	}
}
