package stage

import "sync/atomic"

// Waker wakes the goroutine of a stage. To avoid a lost wake-up, the stage sleeps in three steps:
// it calls PrepareWait, checks for work once more, and then receives from C.
type Waker struct {
	// C receives at least one value after a Wake that follows PrepareWait.
	C     chan struct{}
	state atomic.Int32
	_     Padding
}

// The states of a Waker.
const (
	awake int32 = iota
	waitsForInput
	// waitsForRoom is the state of a stage that could not read input, which therefore does not wake it.
	waitsForRoom
)

// NewWaker returns a waker.
func NewWaker() *Waker { return &Waker{C: make(chan struct{}, 1)} }

// Wake may be called from any goroutine and never blocks.
func (w *Waker) Wake() {
	// The load spares a busy stage a write to its cache line. The swap lets only one of several callers send.
	if w.state.Load() != awake && w.state.Swap(awake) != awake {
		select {
		case w.C <- struct{}{}:
		default:
		}
	}
}

// wakeForInput is Wake, unless the stage waits for room.
func (w *Waker) wakeForInput() {
	if w.waitsForInput() {
		w.Wake()
	}
}

func (w *Waker) waitsForInput() bool { return w.state.Load() == waitsForInput }

// PrepareWait announces that the stage is about to wait.
func (w *Waker) PrepareWait() { w.state.Store(waitsForInput) }

// prepareWaitForRoom is PrepareWait for a stage whose outputs are full.
func (w *Waker) prepareWaitForRoom() { w.state.Store(waitsForRoom) }

// CancelWait undoes PrepareWait. A value may remain in C, which causes a spurious wake-up.
func (w *Waker) CancelWait() { w.state.Store(awake) }
