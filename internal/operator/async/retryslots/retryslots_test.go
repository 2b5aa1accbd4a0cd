package retryslots

import (
	"strconv"
	"testing"
)

func TestQueueOfHangingKeysIsBoundedAndKeepsItsOrder(t *testing.T) {
	s := New(100)
	keyOf := func(i int) DueKey { return DueKey{Key{Encoded: strconv.Itoa(i)}, int64(i)} }
	var fired int
	for ; s.TimersAllowed() > 0; fired++ {
		if s.Admit(keyOf(fired)) {
			s.Count(Hanging, 1)
		}
	}
	const slots = 8
	if s.taken != slots || fired != slots+maxQueuedKeys || s.CanDequeue() {
		t.Fatalf("%d timers have fired, and %d slots are taken", fired, s.taken)
	}
	if s.HasQueuedBy(slots-1) || !s.HasQueuedBy(slots) {
		t.Error("the queue does not report the time of its first key")
	}
	s.Count(Hanging, -1)
	for i := slots; i < fired; i++ {
		if !s.CanDequeue() || s.Dequeue() != keyOf(i) {
			t.Fatalf("key %d is not next", i)
		}
	}
	if s.queued != nil || s.queue != nil {
		t.Error("the empty queue keeps its memory")
	}
}
