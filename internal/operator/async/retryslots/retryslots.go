// Package retryslots limits the calls that the timers of AsyncRetryLater cause.
package retryslots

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

// Kind is the share of the slots toward which a call counts.
type Kind uint8

const (
	// Any is for a call that follows an answer of the service.
	Any Kind = iota
	// Retry is for a call that a timer has caused.
	Retry
	// Hanging is a Retry for a hanging key, which is a key whose last call has timed out.
	Hanging
)

// Slots divides the slots for retries between hanging keys and other keys.
//
// Timers fire in the order of their times. To reach the timers of other keys, the operator must therefore fire those
// of hanging keys for which it has no slot. Such keys wait in a queue, which keeps their order.
//
// A stop and a savepoint keep that order. After a failure, a key that was in the queue is due again within
// a minute. No slot is reserved if async.Config.Limit is below 20, and other keys also wait while the queue has
// maxQueuedKeys.
type Slots struct {
	// all is the number of slots for retries, and hanging is how many of them hanging keys may take.
	all, hanging          int
	taken, takenByHanging int

	queue  []DueKey
	queued map[Key]bool
}

// Key is async.Key.
type Key struct {
	Hash    uint32
	Encoded string
}

// DueKey is a key, with the time of its timer that has fired.
type DueKey struct {
	Key
	Due int64
}

// New returns the slots for a value of async.Config.Limit. A single slot serves all keys.
func New(limit int) Slots {
	all := max(limit/retryShare, 1)
	reserved := max(all/reserveShare, 1)
	return Slots{all: all, hanging: max(all-reserved, 1)}
}

// Count adds n to the slots that are taken.
func (s *Slots) Count(kind Kind, n int) {
	if kind != Any {
		s.taken += n
	}
	if kind == Hanging {
		s.takenByHanging += n
	}
}

// TimersAllowed returns the number of timers that may fire. Each can take a slot, or add a key to the queue.
func (s *Slots) TimersAllowed() int { return min(s.all-s.taken, maxQueuedKeys-len(s.queue)) }

func (s *Slots) hasHangingSlot() bool { return s.taken < s.all && s.takenByHanging < s.hanging }

// Admit reports whether a hanging key can have a slot now. Otherwise the key joins the queue.
func (s *Slots) Admit(k DueKey) bool {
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

// IsQueued reports whether a key is in the queue.
func (s *Slots) IsQueued(k Key) bool { return s.queued[k] }

// Queue returns the keys of the queue in their order. The caller must not change them.
func (s *Slots) Queue() []DueKey { return s.queue }

// CanDequeue reports whether the first key of the queue can have a slot.
func (s *Slots) CanDequeue() bool { return len(s.queue) > 0 && s.hasHangingSlot() }

// Dequeue removes the first key of the queue.
func (s *Slots) Dequeue() DueKey {
	k := s.queue[0]
	s.queue = s.queue[1:]
	delete(s.queued, k.Key)
	if len(s.queue) == 0 { // Neither shrinks by itself.
		s.queue, s.queued = nil, nil
	}
	return k
}

// HasQueuedBy reports whether a key of the queue was due at a time.
func (s *Slots) HasQueuedBy(wall int64) bool {
	return slices.ContainsFunc(s.queue, func(k DueKey) bool { return k.Due <= wall })
}
