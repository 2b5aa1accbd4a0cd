package local

import (
	"log/slog"
	"math"
	"strings"
	"testing"
)

func TestMemoryOfHeap(t *testing.T) {
	t.Parallel()
	const gb = 1 << 30
	for _, c := range []struct {
		name                      string
		set, limit, goLimit, want int64
		refused                   string
	}{
		{name: "default", limit: 8 * gb, goLimit: math.MaxInt64, want: 6 * gb},
		{name: "what GOMEMLIMIT leaves", limit: 8 * gb, goLimit: 1 * gb, want: 7 * gb},
		{name: "GOMEMLIMIT for nearly all", limit: 8 * gb, goLimit: 7 * gb, want: 4 * gb},
		{name: "no limit is known", goLimit: 1 * gb, want: 0},
		{name: "set", set: 3, limit: 8 * gb, goLimit: 1 * gb, want: 3},
		{name: "set, no limit is known", set: 9 * gb, want: 9 * gb},
		{name: "more than there is", set: 9 * gb, limit: 8 * gb, refused: "state.backend.heap.memory is 9663676416 bytes, but the memory limit of this process is 8589934592 bytes"},
	} {
		o := Options{HeapMemory: c.set}
		err := o.resolveHeapMemory(c.limit, c.goLimit)
		if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("%s: error %v", c.name, err)
		}
		if err == nil && o.HeapMemory != c.want {
			t.Errorf("%s: %d, want %d", c.name, o.HeapMemory, c.want)
		}
	}
	o := Options{StateBackend: LSM, HeapMemory: 5}
	if err := o.resolveBackend(8 * gb); err != nil || o.HeapMemory != 0 {
		t.Errorf("lsm: error %v, bound %d", err, o.HeapMemory)
	}
	o = Options{StateBackend: LSM, LSMMemory: 9 * gb}
	if err := o.resolveBackend(8 * gb); err == nil || !strings.Contains(err.Error(), "state.backend.lsm.memory is 9663676416 bytes, but the memory limit of this process is 8589934592 bytes") {
		t.Errorf("lsm with more memory than is available: %v", err)
	}
}

func TestBudgetAboveASoftLimitIsAWarning(t *testing.T) {
	t.Parallel()
	for budget, want := range map[int64]string{4: "accepted", 6: "warned", 9: "refused"} {
		for _, o := range []Options{{HeapMemory: budget}, {StateBackend: LSM, LSMMemory: budget}} {
			var log strings.Builder
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			got := "accepted"
			if err := o.resolveBackend(o.budgetLimit(5, 8)); err != nil {
				got = "refused"
			} else if strings.Contains(log.String(), "memory.high") {
				got = "warned"
			}
			if got != want {
				t.Errorf("a budget of %d for %s is %s, want %s", budget, o.StateBackend, got, want)
			}
		}
	}
}
