package remote

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// outlet merges the elements of the subtasks of a hostTask into its connection. One carrier follows the
// barriers of all these subtasks, so the outlet holds back what a subtask emits after its barrier until
// the others have emitted theirs. It is safe for concurrent use once all lanes are added.
type outlet struct {
	out   frameSender
	lanes []*lane
	// balance is the remaining credit.
	balance atomic.Int64

	mu sync.Mutex
	// No lane waits for released, for an older carrier, or for a carrier in abandoned.
	released  int64
	abandoned map[int64]bool
}

// frameSender is implemented by frame.Writer.
type frameSender interface {
	Send(t frame.Type, body []byte)
}

// lane is the part of an outlet for one subtask that has outputs.
type lane struct {
	outlet *outlet
	waker  *stage.Waker
	// credited is signaled when the result of balance may have risen.
	credited chan struct{}
	// starved is true if the subtask has found no credit. The next credit then gives it a turn, which lasts
	// until it sends. Otherwise a busy neighbor could take all credit.
	starved, turn atomic.Bool
	// heldBytes counts only against this lane, because the others need credit to reach their barriers.
	heldBytes atomic.Int64

	// outlet.mu guards the remaining fields. passed is the carrier of the last barrier that is not in held.
	passed int64
	held   []heldItem
}

// heldItem is an element or, if carrier is not 0, the end of a barrier.
type heldItem struct {
	element []byte
	carrier int64
}

func newOutlet(out frameSender) *outlet {
	o := &outlet{out: out, abandoned: map[int64]bool{}}
	o.balance.Store(frame.InitialCredit)
	return o
}

func (o *outlet) addLane(waker *stage.Waker) *lane {
	l := &lane{outlet: o, waker: waker, credited: make(chan struct{}, 1)}
	o.lanes = append(o.lanes, l)
	return l
}

// credit handles frame.Credit.
func (o *outlet) credit(n int64) {
	balance := o.balance.Add(n)
	for _, l := range o.lanes {
		notify(l.credited)
		if balance > l.heldBytes.Load() && l.starved.Swap(false) {
			l.turn.Store(true)
			l.waker.Wake()
		}
	}
}

// abandon releases the host and the lanes from a carrier. It ignores 0.
func (o *outlet) abandon(carrier int64) {
	if carrier == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.out.Send(frame.Abandoned, frame.Body{}.Int(carrier))
	o.abandoned[carrier] = true
	o.advance()
}

// release ends the wait of the lanes for a carrier and all older ones. The host must not wait for them either.
func (o *outlet) release(carrier int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.released = max(o.released, carrier)
	o.advance()
}

// advance sends all that need not wait any more. The caller holds mu.
func (o *outlet) advance() {
	for len(o.lanes) > 0 {
		for _, l := range o.lanes {
			l.sendHeld()
		}
		passed := o.lanes[0].passed
		for _, l := range o.lanes {
			passed = min(passed, l.passed)
		}
		if passed <= o.released {
			break
		}
		o.released = passed
		o.out.Send(frame.Passed, frame.Body{}.Int(passed))
	}
	maps.DeleteFunc(o.abandoned, func(carrier int64, _ bool) bool { return carrier <= o.released })
}

// emit queues an element and deducts its credit. The caller holds mu.
func (o *outlet) emit(element []byte) {
	o.balance.Add(-int64(len(element)))
	o.out.Send(frame.Element, element)
}

// balance returns the credit that the subtask may use.
func (l *lane) balance() int64 { return l.outlet.balance.Load() - l.heldBytes.Load() }

// hasCredit reports whether the subtask may begin a step. If not, the subtask is woken when it may.
func (l *lane) hasCredit() bool {
	if l.balance() > 0 || l.turn.Load() {
		return true
	}
	l.starved.Store(true)
	return l.balance() > 0 // Credit may have arrived before starved was set.
}

// send copies an element to the host, or holds it back.
func (l *lane) send(element []byte) {
	l.outlet.mu.Lock()
	defer l.outlet.mu.Unlock()
	l.turn.Store(false)
	if !l.waits() {
		l.outlet.emit(element)
		return
	}
	l.held = append(l.held, heldItem{element: slices.Clone(element)})
	l.heldBytes.Add(int64(len(element)))
}

// pass is called when the subtask has sent the barrier of a carrier on all its channels.
func (l *lane) pass(carrier int64) {
	l.outlet.mu.Lock()
	defer l.outlet.mu.Unlock()
	l.held = append(l.held, heldItem{carrier: carrier})
	l.outlet.advance()
}

// waits reports whether the lane is ahead of another. The caller holds outlet.mu.
func (l *lane) waits() bool { return l.passed > l.outlet.released && !l.outlet.abandoned[l.passed] }

// sendHeld sends the held elements up to the next carrier for which the lane waits. The caller holds outlet.mu.
func (l *lane) sendHeld() {
	n := 0
	for ; n < len(l.held) && !l.waits(); n++ {
		if item := l.held[n]; item.carrier != 0 {
			l.passed = item.carrier
		} else {
			l.heldBytes.Add(-int64(len(item.element)))
			l.outlet.emit(item.element)
		}
	}
	l.held = slices.Delete(l.held, 0, n)
}
