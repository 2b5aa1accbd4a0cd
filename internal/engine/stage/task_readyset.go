package stage

import (
	"iter"
	"math"
	"math/bits"
	"sync/atomic"
	"unsafe"
)

// readySet records which inputs of a task may have an element, so that the task polls only those. It also decides
// whether an element wakes the task; time_waitingwatermarks.go has the rule for watermarks.
//
// No element is overlooked, and no wake-up is lost, because both sides keep an order:
//
//   - A queue first stores an element or fills its slot, then sets the bit of its input, and then reads the masks and
//     the Waker.
//   - The task first stores the masks, then prepares to wait, and then collects the bits once more. Either it finds the
//     new bit, or the queue finds the new masks and a task that it can wake.
//   - A collected input stays pending until a later poll finds it empty. An input that is blocked, or has a kept
//     element, therefore needs no second signal.
//
// A bit may be set for an input that is empty. That costs one poll.
type readySet struct {
	waker *Waker
	// shared and pending have one word for each 64 inputs. Only the task uses pending.
	shared  []readyWord
	pending []uint64
	// waiting has a slot for each input. It holds a watermark that has arrived at an empty queue, or noWatermark. The
	// queue stays empty while the slot is in use, so the two have no order to keep. The slots of 16 inputs take two
	// cache lines, and their queues take over 50.
	waiting []atomic.Int64
	// hasSlots is false on the way to a served table, where each element has an epoch and is counted.
	hasSlots bool
}

// noWatermark marks an empty slot.
const noWatermark = math.MinInt64

// readyWord has a bit for each of 64 inputs in each field.
type readyWord struct {
	// Queues set these bits, and the task collects them. watermarks has the inputs whose slot has got a watermark, and
	// elements has those whose queue has got an element.
	elements, watermarks atomic.Uint64
	// The task stores these masks before it waits for input. A watermark of an input in quiet wakes the task only if
	// all inputs in awaited have one.
	quiet, awaited atomic.Uint64
}

func newReadySet(inputs int, waker *Waker, hasSlots bool) *readySet {
	words := (inputs + 63) / 64
	r := &readySet{
		waker: waker, shared: paddedSlice[readyWord](words), pending: paddedSlice[uint64](words),
		waiting: paddedSlice[atomic.Int64](inputs), hasSlots: hasSlots,
	}
	for i := range r.waiting {
		r.waiting[i].Store(noWatermark)
	}
	return r
}

// paddedSlice returns n elements that share no cache line with other memory.
func paddedSlice[T any](n int) []T {
	if n == 0 {
		return nil
	}
	var element T
	spare := int(unsafe.Sizeof(Padding{}) / unsafe.Sizeof(element))
	return make([]T, n+2*spare)[spare:][:n]
}

func bitOf(input int) uint64 { return 1 << (input % 64) }

// Signal is how the queue of one input reports its elements to the task. One goroutine at a time may use it.
type Signal struct {
	set   *readySet
	input int
}

// Element reports that the queue has stored an element. It wakes a task that waits for input.
func (s Signal) Element() {
	setBit(&s.set.shared[s.input/64].elements, s.input)
	s.set.waker.wakeForInput()
}

// Offer lets a queue that is empty put an element into its slot instead of storing it, and reports whether the slot has
// taken it. The task is then woken only if it needs the watermark. A queue that uses Offer must call Reclaim before it
// stores any element.
func (s Signal) Offer(e Element) bool {
	r := s.set
	slot := &r.waiting[s.input]
	if !e.mayWait() || e.Time == noWatermark || !r.hasSlots {
		return false
	}
	// Replacing a watermark merges the two, which the task allows only for a quiet input.
	occupied := slot.Load() != noWatermark
	if occupied && !s.isQuiet() {
		return false
	}
	slot.Store(e.Time)
	setBit(&r.shared[s.input/64].watermarks, s.input)
	// The masks are read again after the bit is set, because the task may have changed them meanwhile.
	if !s.isQuiet() || r.hasAwaitedWatermarks() {
		r.waker.wakeForInput()
	}
	return true
}

// Reclaim empties the slot. If it has held a watermark, the queue must store that as its next element.
func (s Signal) Reclaim() (e Element, ok bool) { return s.set.takeWaiting(s.input) }

// isQuiet reports whether the task sleeps, and lets a watermark of the input wait and be replaced.
func (s Signal) isQuiet() bool {
	return s.set.waker.waitsForInput() && s.set.shared[s.input/64].quiet.Load()&bitOf(s.input) != 0
}

// takeWaiting empties the slot of an input.
func (r *readySet) takeWaiting(input int) (e Element, ok bool) {
	slot := &r.waiting[input]
	if slot.Load() == noWatermark {
		return Element{}, false
	}
	// The queue and the task both empty the slot, so the other may have done so since the load.
	wm := slot.Swap(noWatermark)
	return Element{Kind: Watermark, Time: wm}, wm != noWatermark
}

// setBit writes only if it must, because all producers of the task share the word.
func setBit(word *atomic.Uint64, input int) {
	if word.Load()&bitOf(input) == 0 {
		word.Or(bitOf(input))
	}
}

// takeBits clears a word and returns its bits.
func takeBits(word *atomic.Uint64) uint64 {
	if word.Load() == 0 {
		return 0
	}
	return word.Swap(0)
}

// hasAwaitedWatermarks reports whether each input that holds the event time of the task has reported a watermark.
func (r *readySet) hasAwaitedWatermarks() bool {
	for i := range r.shared {
		if w := &r.shared[i]; w.awaited.Load()&^w.watermarks.Load() != 0 {
			return false
		}
	}
	return true
}

// collect makes the inputs that have reported something pending. It first passes each input that has reported a
// watermark to handle, unless that is nil. An input whose watermark is handled does not become pending for it. These
// inputs include all whose watermark was reported before any of the collected elements.
func (r *readySet) collect(handle func(input int) (handled bool)) {
	// The elements are taken first. In the other order, a watermark and then an idle status could be reported between
	// the two loops, and the task would find only the status.
	for i := range r.shared {
		r.pending[i] |= takeBits(&r.shared[i].elements)
	}
	for i := range r.shared {
		for found := takeBits(&r.shared[i].watermarks); found != 0; found &= found - 1 {
			input := i*64 + bits.TrailingZeros64(found)
			if handle == nil || !handle(input) {
				r.pending[i] |= bitOf(input)
			}
		}
	}
}

// remove notes that a poll has found an input empty.
func (r *readySet) remove(input int) { r.pending[input/64] &^= bitOf(input) }

// next returns the first pending input from an index on, or -1.
func (r *readySet) next(from int) int {
	skipped := bitOf(from) - 1
	for i := from / 64; i < len(r.pending); i++ {
		if word := r.pending[i] &^ skipped; word != 0 {
			return i*64 + bits.TrailingZeros64(word)
		}
		skipped = 0
	}
	return -1
}

// round yields each pending input once. It begins at the index first, and wraps around.
func (r *readySet) round(first int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := r.next(first); i >= 0; i = r.next(i + 1) {
			if !yield(i) {
				return
			}
		}
		for i := r.next(0); i >= 0 && i < first; i = r.next(i + 1) {
			if !yield(i) {
				return
			}
		}
	}
}
