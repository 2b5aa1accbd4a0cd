package frontier

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOtherSubtasksAreWokenOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New(2)
		var wakes [2]atomic.Int64
		for i := range wakes {
			f.Join(i, true, func() { wakes[i].Add(1) })
		}
		f.EnumeratorStarted()
		want := func(announced, woken int64) {
			t.Helper()
			if f.Announced() != announced || wakes[0].Load() != 0 || wakes[1].Load() != woken {
				t.Fatalf("announced %d with %d and %d wake-ups, want %d with 0 and %d",
					f.Announced(), wakes[0].Load(), wakes[1].Load(), announced, woken)
			}
		}
		f.Report(1, Report{Lowest: 100})
		for at := range int64(10) {
			f.Report(0, Report{Lowest: at})
		}
		want(0, 1)
		<-time.After(time.Minute)
		want(9, 2)
		f.Join(1, true, nil) // A subtask that replaces a failed one reads its records again.
		want(none, 2)
	})
}
