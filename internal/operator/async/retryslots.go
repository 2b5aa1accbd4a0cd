package async

import "slices"

const (
	// Retries take at most one in retryShare slots.
	retryShare = 10
	// Hanging keys leave one in reserveShare of those slots to other keys. The calls of other keys are short, so few
	// slots serve many of them.
	reserveShare = 5
	// maxQueuedKeys bounds the queue of hanging keys to about 5 MB. At that length, no further timer fires.
	maxQueuedKeys = 50_000
)

// slotKind is the share of the slots toward which a call counts.
type slotKind uint8

const (
	// anySlot is for a call that follows an answer of the service.
	anySlot slotKind = iota
	// retrySlot is for a call that a timer has caused.
	retrySlot
	// hangingSlot is a retrySlot for a hanging key, which is a key whose last call has timed out.
	hangingSlot
)

// retrySlots divides the slots for retries between hanging keys and other keys.
//
// Timers fire in the order of their times. To reach the timers of other keys, the operator must therefore fire those
// of hanging keys for which it has no slot. Such keys wait in a queue, which keeps their order.
//
// A stop and a savepoint keep that order. After a failure, a key that was in the queue is due again within
// queuedRecheckMillis. No slot is reserved if Config.Limit is below 20, and other keys also wait while the queue has
// maxQueuedKeys.
type retrySlots struct {
	// all is the number of slots for retries, and hanging is how many of them hanging keys may take.
	all, hanging          int
	taken, takenByHanging int

	queue  []dueKey
	queued map[Key]bool
}

// dueKey is a key, with the time of its timer that has fired.
type dueKey struct {
	Key
	due int64
}

// newRetrySlots returns the slots for a value of Config.Limit. A single slot serves all keys.
func newRetrySlots(limit int) retrySlots {
	all := max(limit/retryShare, 1)
	reserved := max(all/reserveShare, 1)
	return retrySlots{all: all, hanging: max(all-reserved, 1)}
}

// count adds n to the slots that are taken.
func (s *retrySlots) count(kind slotKind, n int) {
	if kind != anySlot {
		s.taken += n
	}
	if kind == hangingSlot {
		s.takenByHanging += n
	}
}

// timersAllowed returns the number of timers that may fire. Each can take a slot, or add a key to the queue.
func (s *retrySlots) timersAllowed() int { return min(s.all-s.taken, maxQueuedKeys-len(s.queue)) }

func (s *retrySlots) hasHangingSlot() bool { return s.taken < s.all && s.takenByHanging < s.hanging }

// admit reports whether a hanging key can have a slot now. Otherwise the key joins the queue.
func (s *retrySlots) admit(k dueKey) bool {
	if len(s.queue) == 0 {
		if s.hasHangingSlot() {
			return true
		}
		s.queued = map[Key]bool{}
	}
	s.queue = append(s.queue, k)
	s.queued[k.Key] = true
	return false
}

// canDequeue reports whether the first key of the queue can have a slot.
func (s *retrySlots) canDequeue() bool { return len(s.queue) > 0 && s.hasHangingSlot() }

// dequeue removes the first key of the queue.
func (s *retrySlots) dequeue() dueKey {
	k := s.queue[0]
	s.queue = s.queue[1:]
	delete(s.queued, k.Key)
	if len(s.queue) == 0 { // Neither shrinks by itself.
		s.queue, s.queued = nil, nil
	}
	return k
}

// hasQueuedBy reports whether a key of the queue was due at a time.
func (s *retrySlots) hasQueuedBy(wall int64) bool {
	return slices.ContainsFunc(s.queue, func(k dueKey) bool { return k.due <= wall })
}
