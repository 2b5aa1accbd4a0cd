package heap

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/internal/state/memory"
)

// If memory runs out at the first write to a page that a pending snapshot reads, the snapshot can
// still be encoded: the page is not left locked.
func TestBudgetWhilePreserving(t *testing.T) {
	c := newCounters(t, 1, 1<<20)
	c.count(1000, everyKey)
	f := c.Freeze()
	defer f.Release()
	var err error
	for err == nil {
		_, err = c.pool.Alloc(1 << 10)
	}
	func() {
		defer func() { err, _ = recover().(error) }()
		c.count(1000, everyKey)
	}()
	if !errors.Is(err, memory.ErrBudget) {
		t.Fatalf("error %v, want ErrBudget", err)
	}
	if sections, err := encodeAll(f); err != nil || len(sections) != 1 || sections[0].count != 1000 {
		t.Fatalf("snapshot: %v, error %v", sections, err)
	}
	defer func() {
		if err, _ := recover().(error); !errors.Is(err, memory.ErrBudget) {
			t.Errorf("a later snapshot fails with %v, want ErrBudget", err)
		}
	}()
	c.Freeze().Release()
}
