package stage

import "sync/atomic"

// Waker wakes the goroutine of a stage. To avoid a lost wake-up, the stage sleeps in three steps:
// it calls PrepareWait, checks for work once more, and then receives from C.
type Waker struct {
	// C receives at least one value after a Wake that follows PrepareWait.
	C      chan struct{}
	asleep atomic.Bool
	_      Padding
}

// NewWaker returns a waker.
func NewWaker() *Waker { return &Waker{C: make(chan struct{}, 1)} }

// Wake may be called from any goroutine and never blocks.
func (w *Waker) Wake() {
	if w.asleep.Load() && w.asleep.CompareAndSwap(true, false) {
		select {
		case w.C <- struct{}{}:
		default:
		}
	}
}

// PrepareWait announces that the stage is about to wait.
func (w *Waker) PrepareWait() { w.asleep.Store(true) }

// CancelWait undoes PrepareWait. A value may remain in C, which causes a spurious wake-up.
func (w *Waker) CancelWait() { w.asleep.Store(false) }
