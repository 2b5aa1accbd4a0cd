package heap

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/state"
)

// hoard puts keys with a large and a small value into a store until its budget is exhausted. It
// returns the number of keys and the error.
func hoard(t *testing.T, pool *memory.Pool, operator string, most int) (n int, err error) {
	t.Helper()
	cur := &entry.Cursor{}
	declared := state.NewRegistry(operator)
	state.ValueIn[string](declared, "large")
	state.ValueIn[int64](declared, "small")
	r := (*state.Registry)((*cell.Registry)(declared).Bind(cur))
	large, small := state.ValueIn[string](r, "large"), state.ValueIn[int64](r, "small")
	s, err := New[int64](Options{Operator: operator, Fields: (*cell.Registry)(r).Fields(), Cursor: cur, MaxParallelism: 8, Range: whole(8), Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	h, _ := keygroup.NewHasher[int64]()
	defer func() {
		if p := recover(); p != nil {
			err = p.(error)
		}
	}()
	for ; n < most; n++ {
		k := int64(n)
		s.Bind([]int64{k}, []uint32{h.Hash(k)})
		s.Seek(0)
		if err := errors.Join(large.Set(strings.Repeat("x", 900)), small.Set(k)); err != nil {
			t.Fatal(err)
		}
		s.Release()
	}
	return n, nil
}

// When the budget is exhausted, the error names the states of all operators with their approximate
// sizes.
func TestBudgetNamesStates(t *testing.T) {
	pool := memory.NewPool(16 << 20)
	t.Cleanup(func() { pool.Close() })
	if _, err := hoard(t, pool, "other", 4000); err != nil {
		t.Fatal(err)
	}
	n, err := hoard(t, pool, "greedy", 1<<20)
	if !errors.Is(err, memory.ErrBudget) {
		t.Fatalf("%d keys: error %v", n, err)
	}
	told := map[string]int{}
	for _, m := range regexp.MustCompile(`operator ("\w+" (?:state "\w+"|keys)) (\d+)`).FindAllStringSubmatch(err.Error(), -1) {
		told[m[1]], _ = strconv.Atoi(m[2])
	}
	about := func(name string, want int) {
		if got := told[name]; got < want*3/4 || got > want*3/2 {
			t.Errorf("%s: told %d, want about %d: %v", name, got, want, err)
		}
	}
	about(`"other" state "large"`, 4000*900)
	about(`"greedy" state "large"`, n*900)
	if small := told[`"greedy" state "small"`]; small == 0 || small > n*100 {
		t.Errorf("small: reported %d for %d keys", small, n)
	}
	if first := fmt.Sprintf("largest states, in bytes: operator %q state %q", "greedy", "large"); !strings.Contains(err.Error(), first) {
		t.Errorf("the wrong state is listed first: %v", err)
	}
}

// The budget error names the state that filled the pool, whichever allocation fails: pages saved
// for a snapshot, timers or another subtask.
func TestBudgetNamesStatesForAnyAllocation(t *testing.T) {
	pool, cur := memory.NewPool(4<<20), &entry.Cursor{}
	defer pool.Close()
	declared := state.NewRegistry("op")
	state.ValueIn[string](declared, "large")
	r := (*state.Registry)((*cell.Registry)(declared).Bind(cur))
	large := state.ValueIn[string](r, "large")
	s, err := New[int64](Options{Operator: "op", Fields: (*cell.Registry)(r).Fields(), Cursor: cur, MaxParallelism: 1, Range: whole(1), Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	put := func(bytes int) {
		s.Bind([]int64{1}, []uint32{1})
		s.Seek(0)
		if err := large.Set(strings.Repeat("x", bytes)); err != nil {
			t.Fatal(err)
		}
	}
	named := func(when string, want bool) {
		if _, err := pool.Alloc(8 << 20); strings.Contains(err.Error(), `in bytes: operator "op" state "large"`) != want {
			t.Errorf("%s: %v", when, err)
		}
	}
	put(100_000)
	named("within the first batch", true)
	if err := large.Clear(); err != nil {
		t.Fatal(err)
	}
	put(1 << 20)
	named("after a sample without entries", true)
	f := s.Freeze()
	s.Close()
	named("while a snapshot outlives the store", true)
	f.Release()
	named("when all is given back", false)
}

// A table that grows has its old and its new array for a moment: both count.
func TestBudgetCountsBothArraysOfAGrowth(t *testing.T) {
	h, _ := keygroup.NewHasher[int64]()
	keys := func(budget int64) (n int64, reserved int64) {
		pool := memory.NewPool(budget)
		defer pool.Close()
		cur, f := &entry.Cursor{}, newNumber("n")
		s, err := New[int64](Options{Operator: "op", Fields: []*entry.Field{f.Field}, Cursor: cur, MaxParallelism: 1, Range: whole(1), Pool: pool})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		defer func() { n, reserved = int64(s.Len()), pool.Reserved(); _ = recover() }()
		for k := range int64(100_000) {
			s.Bind([]int64{k}, []uint32{h.Hash(k)})
			s.Seek(0)
			f.set(cur, k)
			s.Release()
		}
		return 0, 0
	}
	_, peak := keys(0)
	n, reserved := keys(peak / 2)
	if reserved > peak/2 {
		t.Errorf("%d bytes were taken with a budget of %d", reserved, peak/2)
	}
	if n == 0 || n >= 100_000 {
		t.Errorf("%d keys with half the memory of 100,000", n)
	}
}
