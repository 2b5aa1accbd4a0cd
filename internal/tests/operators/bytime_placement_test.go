//go:build long

package operators

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/pattern"
)

// forOperatorsByTime runs a test for each operator whose state lasts for a time, and each of some settings.
func forOperatorsByTime(t *testing.T, lasts time.Duration, settings []storeSetting, test func(t *testing.T, add operatorOf, on storeSetting)) {
	t.Parallel()
	for name, add := range map[string]operatorOf{
		"join": intervalJoinOp(0, lasts), "window": tumblingOp(lasts), "pattern": patternOp(pattern.Begin("a", hasRemainder(0)).Next("b", hasRemainder(1)).Within(lasts)),
	} {
		for _, on := range settings {
			t.Run(fmt.Sprint(name, " ", on), func(t *testing.T) { test(t, add, on) })
		}
	}
}

func TestUsualKeysNeedNoEntry(t *testing.T) {
	forOperatorsByTime(t, 10*ms, storeSettings, func(t *testing.T, add operatorOf, on storeSetting) {
		s := newSubtask(t, add, on)
		for step := range int64(50) {
			s.push(false, uniqueKeys(step))
			s.advance(step - 5)
			if step%5 == 0 {
				s.checkpoint()
			}
			if s.entries() > 0 {
				t.Fatalf("the store has %d keys in step %d", s.entries(), step)
			}
		}
	})
}

func TestSlowStateHasSmallCheckpoints(t *testing.T) {
	forOperatorsByTime(t, time.Hour, storeSettings[1:], func(t *testing.T, add operatorOf, on storeSetting) {
		s := newSubtask(t, add, on)
		for step := range int64(40) {
			s.push(false, uniqueKeys(step))
		}
		whole := s.checkpoint().bytes
		for step := int64(40); step < 50; step++ {
			s.push(false, uniqueKeys(step)[:100])
			// The checkpoint that moves the state is the base of the later ones.
			if n := s.checkpoint().bytes; step > 40 && n > whole/20 {
				t.Errorf("the checkpoint of step %d has %d bytes, and all state has %d", step, n, whole)
			}
			if step == 45 {
				s.restart(false)
			}
		}
		later := 2 * time.Hour.Milliseconds()
		s.advance(later - 1)
		s.checkpoint()
		s.push(false, uniqueKeys(later))
		if s.entries() > 0 {
			t.Errorf("the store has %d keys after the slow state has expired", s.entries())
		}
	})
}

func TestBusyKeysDoNotHideSlowState(t *testing.T) {
	for name, c := range map[string]struct {
		add        operatorOf
		idle, busy func(step int64) []rec
	}{
		"many idle keys": {tumblingOp(time.Hour), uniqueKeys, func(int64) []rec { return slices.Repeat(uniqueKeys(0)[:10], 4000) }},
		"a large idle key": {intervalJoinOp(0, time.Hour), func(step int64) []rec {
			records := uniqueKeys(step)
			for i := range records {
				records[i].Key = "large"
			}
			return records
		}, func(step int64) []rec { return uniqueKeys(step)[:50] }},
	} {
		s := newSubtask(t, c.add, incrementalCheckpoints)
		for step := range int64(40) {
			s.push(false, c.idle(step))
		}
		whole := s.checkpoint().bytes
		s.restart(false)
		for step := range int64(4) {
			s.push(false, c.busy(step))
			if n := s.checkpoint().bytes; n > whole/20 || s.isByTime() {
				t.Errorf("%s: checkpoint %d has %d of %d bytes, and IsByTime is %t", name, step, n, whole, s.isByTime())
			}
		}
	}
}

func TestLSMBoundsTheMemoryOfStateByTime(t *testing.T) {
	const budget, steps = 1 << 20, 100
	forOperatorsByTime(t, time.Hour, []storeSetting{onLSM}, func(t *testing.T, add operatorOf, on storeSetting) {
		got, want := newSubtaskAt(t, add, on, 0, 1, 16), newSubtask(t, add, fullCheckpoints)
		got.budget = memory.NewBudget(budget, 1)
		got.restart(false)
		var peak, byTime int64
		for step := range int64(steps) {
			batch := uniqueKeys(step)
			batch[0].N = 0
			got.push(false, batch)
			want.push(false, batch)
			peak = max(peak, got.pool.InUse())
			if got.isByTime() {
				byTime = got.pool.InUse()
			}
		}
		// As for any state, the wheel of timers cannot move to the disk.
		const timers = steps * 500 * 16
		if byTime < budget/4 || byTime > budget || peak > 2*budget+timers || want.pool.InUse() < 3*budget {
			t.Errorf("with a budget of %d bytes, the state took %d by time and %d at most; without a budget it takes %d", budget, byTime, peak, want.pool.InUse())
		}
		got.restart(false)
		for _, s := range []*subtask{got, want} {
			for step := range int64(steps) {
				s.push(s.op.Input(true).Receive != nil, uniqueKeys(step)[:1])
			}
			s.advance(math.MaxInt64)
		}
		requireSameResults(t, got, want)
	})
}

// The subtasks choose independently, so a new subtask restores bases, deltas and files of tiers together.
func TestRescalingOfSubtasksThatHaveChosenDifferently(t *testing.T) {
	const keyGroups = 32
	chosen := []storeSetting{incrementalCheckpoints}
	if *allCases {
		chosen = append(chosen, onLSM)
	}
	forOperatorsByTime(t, 60*ms, chosen, func(t *testing.T, add operatorOf, on storeSetting) {
		w := &workload{Rand: rand.New(rand.NewPCG(16, 51)), keys: 300}
		hasher, _ := keygroup.NewHasher[string]()
		got, want := new(subtask), newSubtask(t, add, storeOnly)
		var last []*takenSnapshot
		mixed := false
		for _, parallelism := range []int{16, 3, 16, 1} {
			tasks := make([]*subtask, parallelism)
			for i := range tasks {
				tasks[i] = newSubtaskAt(t, add, on, i, parallelism, keyGroups)
				if last != nil {
					tasks[i].restore(last...)
				}
			}
			for range 40 {
				w.now += w.Int64N(6)
				second, batch := w.IntN(2) == 1 && want.op.Input(true).Receive != nil, w.batch()
				want.push(second, batch)
				want.advance(w.now - 15)
				for i, s := range tasks {
					s.push(second, slices.DeleteFunc(slices.Clone(batch), func(r rec) bool {
						return !keygroup.RangeOf(i, parallelism, keyGroups).Contains(keygroup.Group(hasher.Hash(r.Key), keyGroups))
					}))
					s.op.(stage.Interruptible).Announce(w.now - 15)
					s.step(w.now-15, 1+w.IntN(40))
					switch k := w.IntN(50); {
					case k < 8:
						s.checkpoint()
					case k == 8:
						s.toggleMemory()
					}
				}
			}
			last = nil
			for _, s := range tasks {
				if parallelism == 1 {
					s.advance(math.MaxInt64)
				}
				last, got.results = append(last, s.checkpoint()), append(got.results, s.results...)
				mixed = mixed || s.isByTime() != tasks[0].isByTime()
			}
		}
		want.advance(math.MaxInt64)
		requireSameResults(t, got, want)
		if !mixed {
			t.Error("all subtasks have chosen alike")
		}
	})
}
