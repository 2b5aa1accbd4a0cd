package async

import (
	"strconv"
	"testing"
)

func TestQueueOfHangingKeysIsBoundedAndKeepsItsOrder(t *testing.T) {
	s := newRetrySlots(100)
	keyOf := func(i int) dueKey { return dueKey{Key{Encoded: strconv.Itoa(i)}, int64(i)} }
	var fired int
	for ; s.timersAllowed() > 0; fired++ {
		if s.admit(keyOf(fired)) {
			s.count(hangingSlot, 1)
		}
	}
	const slots = 8
	if s.taken != slots || fired != slots+maxQueuedKeys || s.canDequeue() {
		t.Fatalf("%d timers have fired, and %d slots are taken", fired, s.taken)
	}
	if s.hasQueuedBy(slots-1) || !s.hasQueuedBy(slots) {
		t.Error("the queue does not report the time of its first key")
	}
	s.count(hangingSlot, -1)
	for i := slots; i < fired; i++ {
		if !s.canDequeue() || s.dequeue() != keyOf(i) {
			t.Fatalf("key %d is not next", i)
		}
	}
	if s.queued != nil || s.queue != nil {
		t.Error("the empty queue keeps its memory")
	}
}
