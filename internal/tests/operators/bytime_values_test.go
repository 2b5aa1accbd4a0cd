//go:build long

package operators

import (
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
	"unsafe"
	"weak"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// windowStory is an accumulator that the table of a window keeps as a Go value.
type windowStory struct {
	Digest  int64
	Texts   [2]string
	Odd     bool
	Numbers string
	Float   float64
}

// storyAggregator is an aggregator whose strings grow, shrink, trade places and are invalid UTF-8. It keeps up to longest bytes
// of a record's text.
type storyAggregator struct{ longest int }

func (storyAggregator) Kind() string                  { return "telling" }
func (storyAggregator) Init(acc *windowStory)         { acc.Numbers = "\xff" }
func (storyAggregator) Merge(_, _ *windowStory) error { panic("a tumbling window has one slice") }

func (a storyAggregator) Add(acc *windowStory, r rec) error {
	acc.Digest = acc.Digest*31 + r.N
	acc.Odd = !acc.Odd
	acc.Texts = [2]string{r.Text[:min(len(r.Text), a.longest)], acc.Texts[0]}
	acc.Numbers += strconv.FormatInt(r.N, 36)
	if len(acc.Numbers) > 60 {
		acc.Numbers = acc.Numbers[50:]
	}
	acc.Float = []float64{math.Copysign(0, -1), math.NaN(), 1}[r.N%3]
	return nil
}

func (storyAggregator) Result(acc *windowStory) (windowStory, bool) { return *acc, true }

func storiesOp(size time.Duration, longest int) operatorOf {
	return func(a, _ stream.Keyed[string, rec]) stream.Stream[string] {
		format := func(key string, w window.Span, s windowStory) string { return fmt.Sprint(key, " ", w.Start, s) }
		tell := agg.Aggregator[rec, windowStory, windowStory](storyAggregator{longest})
		return stream.Aggregate(a, "op", window.Tumbling(size), tell, format)
	}
}

func TestWindowsOfGoValuesEqualTheStore(t *testing.T) {
	forFixedSeeds(t, 12, func(t *testing.T, seed uint64) {
		longest := 500
		if seed%4 == 0 { // Some accumulators are too large for a table.
			longest = math.MaxInt
		}
		compareWithStore(t, seed, storiesOp([]time.Duration{2, 15, 100, 400}[seed/3]*ms, longest), 1, true)
	})
}

// withBudget opens the subtask again, without state, in a pool with a budget.
func (s *subtask) withBudget(bytes int64) *subtask {
	expect.NoError(s.t, s.op.Close())
	expect.NoError(s.t, s.pool.Close())
	s.pool = memory.NewPool(bytes)
	s.open(nil)
	return s
}

// outsidePool returns the bytes for which the operator accounts beyond those in the pool.
func (s *subtask) outsidePool() int64 {
	u := s.pool.Usage()
	return u.ByOperator["op"] - u.InUse
}

func TestGoValuesFitWhereEncodedOnesDo(t *testing.T) {
	const steps = 100
	add := storiesOp(time.Second, 100)
	want := newSubtask(t, add, storeOnly)
	for step := range int64(steps) {
		want.push(false, uniqueKeys(step))
	}
	budget := want.pool.Reserved() * 21 / 20 // The gaps in a pool depend on the order of its allocations.
	got := newSubtask(t, add, fullCheckpoints).withBudget(budget)
	var peak int64
	for step := range int64(steps) {
		got.push(false, uniqueKeys(step))
		peak = max(peak, got.outsidePool())
	}
	if peak < budget/16 || peak > budget/7 {
		t.Errorf("the Go values took up to %d bytes, want about an eighth of %d", peak, budget)
	}
	got.advance(1000)
	want.advance(1000)
	requireSameResults(t, got, want)

	got.push(false, uniqueKeys(2000))
	if got.entries() > 0 {
		t.Errorf("the store has %d keys after the peak has passed", got.entries())
	}
}

// The keys take far more than the values. A move has two copies of them, so it must come early enough.
func TestGoValuesWithLongKeysFitWhereEncodedOnesDo(t *testing.T) {
	add := storiesOp(time.Second, 1)
	fill := func(s *subtask) *subtask {
		for step := range int64(40) {
			records := uniqueKeys(step)
			for i := range records {
				records[i].Key += strings.Repeat("k", 1000)
			}
			s.push(false, records)
		}
		return s
	}
	want := fill(newSubtask(t, add, storeOnly))
	got := fill(newSubtask(t, add, fullCheckpoints).withBudget(want.pool.Reserved() * 21 / 20))
	got.advance(1000)
	want.advance(1000)
	requireSameResults(t, got, want)
}

func TestWindowsThatNeverFitMoveOnlyOnce(t *testing.T) {
	s := newSubtask(t, storiesOp(40*ms, 100), fullCheckpoints).withBudget(32 << 20)
	for step := range int64(120) {
		s.push(false, uniqueKeys(step))
		s.advance(step - 5)
		// The first quarter of each window would fit in a table.
		if inStore := s.entries() > 0; step%40 == 10 && inStore != (step > 40) {
			t.Errorf("the store has %d keys in step %d", s.entries(), step)
		}
	}
}

func TestGoValuesYieldToOtherState(t *testing.T) {
	const budget = 64 << 20
	for name, wake := range map[string]func(*subtask){
		"record":    func(s *subtask) { s.push(false, uniqueKeys(0)[:1]) },
		"watermark": func(s *subtask) { s.advance(1) },
		"barrier":   func(s *subtask) { s.checkpoint() },
	} {
		s := newSubtask(t, storiesOp(time.Second, 100), fullCheckpoints).withBudget(budget)
		s.push(false, uniqueKeys(0))
		s.advance(0)
		if s.entries() > 0 || s.outsidePool() < 500*100 {
			t.Fatalf("%s: the store has %d keys, and the Go values have %d bytes", name, s.entries(), s.outsidePool())
		}
		rest := budget - s.pool.Reserved()
		expect.NoError(t, s.pool.Charge(rest)) // The values take nothing from other operators, even before this one runs again.
		expect.NoError(t, s.pool.Charge(budget/2-rest))
		wake(s)
		if s.entries() != 500 || s.outsidePool() > 0 {
			t.Errorf("%s: the store has %d keys, and %d bytes of Go values remain", name, s.entries(), s.outsidePool())
		}
		expect.NoError(t, s.pool.Charge(-budget/2))
		s.push(false, uniqueKeys(1000))
		if s.entries() != 500 {
			t.Errorf("%s: a new window is in the store, although the memory is free again", name)
		}
	}
}

func TestPendingSnapshotCountsItsGoValues(t *testing.T) {
	s := newSubtask(t, storiesOp(10*ms, 100), fullCheckpoints)
	s.push(false, uniqueKeys(0))
	part := s.freeze()
	s.advance(10)
	pending := s.outsidePool()
	s.encode(part)
	s.advance(11)
	if freed := pending - s.outsidePool(); freed < 500*100 {
		t.Errorf("the end of the snapshot has freed %d bytes", freed)
	}
}

// The table of a window that has fired is spare, but a pending snapshot still reads it.
func TestMoveKeepsASpareTableForItsSnapshot(t *testing.T) {
	const budget = 64 << 20
	s := newSubtask(t, storiesOp(10*ms, 100), fullCheckpoints).withBudget(budget)
	s.push(false, uniqueKeys(0))
	want := s.encode(s.freeze())
	part := s.freeze()
	s.advance(10)
	expect.NoError(t, s.pool.Charge(budget/2))
	s.advance(11)
	expect.NoError(t, s.pool.Charge(-budget/2))
	if got := s.encode(part); len(want) == 0 || !reflect.DeepEqual(got, want) {
		t.Error("the move has changed the pending snapshot")
	}
}

func TestGoValuesKeepNoBufferOfARecord(t *testing.T) {
	s := newSubtask(t, storiesOp(10*ms, 20), fullCheckpoints)
	buffer := strings.Repeat("x", 1<<20)
	alive := weak.Make(unsafe.StringData(buffer))
	s.push(false, []rec{{Key: "k", Text: buffer}})
	runtime.GC()
	if alive.Value() != nil || s.entries() > 0 {
		t.Errorf("the buffer is alive: %t, and the store has %d keys", alive.Value() != nil, s.entries())
	}
}
