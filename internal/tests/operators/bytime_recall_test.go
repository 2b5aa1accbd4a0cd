//go:build long

package operators

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func TestRecallWakesAnIdleSubtask(t *testing.T) {
	const keys = 20_000
	s := newSubtask(t, func(a, _ stream.Keyed[string, rec]) stream.Stream[string] {
		return stream.Aggregate(a, "op", window.Tumbling(time.Second), agg.Count[rec](),
			func(key string, _ window.Span, n int64) string { return fmt.Sprint(key, " ", n) })
	}, onLSM)
	for i := range keys {
		s.push(false, []rec{{Key: fmt.Sprint(i)}})
	}
	s.budget.Recall()
	if len(s.posted) != 0 {
		t.Fatal("the subtask is woken although the budget has room")
	}
	before := s.pool.InUse()
	s.toggleMemory()
	s.budget.Recall()
	s.budget.Recall()
	if len(s.posted) != 1 {
		t.Fatalf("two recalls have posted %d calls, want 1", len(s.posted))
	}
	expect.NoError(t, s.posted[0]())
	if after := s.pool.InUse(); after > before/2 {
		t.Errorf("the subtask keeps %d of %d bytes", after, before)
	}
	s.toggleMemory()
	s.advance(1000)
	if n := len(s.byKey()); n != keys {
		t.Errorf("%d keys have a result, want %d", n, keys)
	}
}
