package jetstream

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWindowFollowsTheLink(t *testing.T) {
	w := newWindow()
	for _, link := range []struct{ bytesPerSecond, want int }{{100 << 20, maxWindow}, {1 << 20, 1 << 20}, {1 << 10, minWindow}, {2 << 20, 2 << 20}} {
		var bytes int
		for range 10 {
			bytes = w.acquire(t.Context(), 0)
			w.release(bytes, bytes, time.Duration(bytes)*time.Second/time.Duration(link.bytesPerSecond))
		}
		if bytes != link.want {
			t.Errorf("at %d bytes per second, a request has %d bytes, want %d", link.bytesPerSecond, bytes, link.want)
		}
	}
}

func TestRequestAboveTheWindowRunsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, granted := newWindow(), make(chan int, 2)
		held := w.acquire(t.Context(), 0)
		for _, least := range []int{2 * maxWindow, 0} {
			go func() { granted <- w.acquire(t.Context(), least) }()
			synctest.Wait()
		}
		for _, want := range []int{2 * maxWindow, firstWindow} {
			synctest.Wait()
			if len(granted) > 0 {
				t.Fatal("a full window has admitted a request")
			}
			w.release(held, 0, 0)
			held = <-granted
			if held != want {
				t.Errorf("the request has %d bytes, want %d", held, want)
			}
		}
	})
}
