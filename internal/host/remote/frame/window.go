package frame

import "time"

const (
	// InitialCredit is the credit, in bytes, with which a sender starts. It is the smallest window too.
	InitialCredit = 4 << 10
	maxWindow     = 1 << 20
	// windowTime is the work that a window holds, because a barrier has to wait behind that work.
	windowTime = 100 * time.Millisecond
)

// Window is the receiver's side of flow control. It keeps as many bytes in flight as the receiver
// has consumed in the last 100 ms, between InitialCredit and 1 MiB. The zero value is ready for use
// by one goroutine.
type Window struct {
	// extra is the credit that has been granted and not consumed, minus InitialCredit.
	extra  int64
	recent float64
	last   time.Time
}

// Consumed notes that an element of n bytes was consumed, and returns the credit to grant, or 0.
// Once all elements are consumed, the sender's balance is positive.
func (w *Window) Consumed(n int, now time.Time) int64 {
	share := float64(now.Sub(w.last)) / float64(windowTime)
	w.last = now
	if share > 1 {
		w.recent = float64(n) / share
	} else {
		w.recent = w.recent*(1-share) + float64(n)
	}
	w.extra -= int64(n)
	window := min(max(int64(w.recent), InitialCredit), maxWindow)
	grant := window - InitialCredit - w.extra
	if grant < window/4 {
		return 0
	}
	w.extra += grant
	return grant
}
