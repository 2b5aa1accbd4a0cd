package memory

import (
	"math"
	"testing"
	"testing/synctest"
	"time"
)

// elapse moves the virtual clock, and waits for the timers that are due.
func elapse(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // the clock is virtual
	synctest.Wait()
}

// peakOf takes megabytes from the pool and frees them again, as a store does at the end of a window.
func peakOf(t *testing.T, p *Pool, megabytes int) {
	t.Helper()
	runs := make([][]byte, megabytes)
	for i := range runs {
		var err error
		if runs[i], _, err = p.alloc(1 << 20); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range runs {
		p.Free(r)
	}
	p.TrimLater()
}

func TestPoolReturnsOnlyMemoryThatStaysFree(t *testing.T) {
	if !canReturn {
		t.Skip("the runs come from the Go heap")
	}
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(0)
		defer p.Close()
		const large, small = 96, 24
		// steady returns the least that the pool has kept between some peaks, in megabytes.
		steady := func(megabytes int) int64 {
			least := int64(math.MaxInt64)
			for range 10 {
				peakOf(t, p, megabytes)
				elapse(trimDelay / 3)
				least = min(least, p.Reserved()>>20)
			}
			return least
		}
		if got := steady(large); got != large {
			t.Errorf("between peaks of %d MB, the pool keeps %d MB", large, got)
		}
		steady(small) // The pool returns whole runs, so it may once return too much.
		if got := steady(small); got < small || got > 2*small {
			t.Errorf("with peaks of %d MB after those of %d MB, the pool keeps %d MB", small, large, got)
		}
		elapse(2 * trimDelay)
		if got := p.Reserved(); got > 0 {
			t.Errorf("after the last peak, the pool keeps %d bytes", got)
		}
	})
}

// A store that empties and fills again is what gives the pool its peaks.
func TestArenaThatRefillsKeepsItsPages(t *testing.T) {
	if !canReturn {
		t.Skip("the runs come from the Go heap")
	}
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(0)
		defer p.Close()
		a := NewArena(p)
		defer a.Close()
		blocks := make([]Handle, 4000)
		for i := range blocks {
			blocks[i] = a.Alloc(8000)
		}
		peak := p.Reserved()
		for _, h := range blocks {
			a.Free(h)
		}
		for range 100 {
			a.Tidy(1 << 30)
		}
		if p.InUse() > peak/8 || p.Reserved() != peak {
			t.Errorf("after a peak of %d bytes, %d are in use and %d reserved", peak, p.InUse(), p.Reserved())
		}
		elapse(2 * trimDelay)
		if p.Reserved() > peak/8 {
			t.Errorf("long after a peak of %d bytes, %d are reserved", peak, p.Reserved())
		}
	})
}
