package amortize

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestPassesFollowTheEventsAndTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for items, want := range map[int]int{ItemsPerEvent: 1000, 10 * ItemsPerEvent: 100, 100 * ItemsPerEvent: 10} {
			var s Schedule
			passes := 0
			for range 1000 {
				if s.Due(items) {
					passes++
				}
			}
			if passes != want {
				t.Errorf("%d items: %d passes in 1000 events, want %d", items, passes, want)
			}
		}
		var s Schedule
		s.Due(1e6)
		<-time.After(MaxDelay)
		if !s.Due(1e6) {
			t.Error("no pass after MaxDelay")
		}
	})
}

// The items arrive one after the other, in either order.
func TestGoalIsSeenAtOnceWithConstantWorkPerEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, n := range []int{100, 1000} {
			for _, reversed := range []bool{false, true} {
				var g Goal
				behind, checks := map[string]bool{}, 0
				for i := range n {
					behind[strconv.Itoa(i)] = true
				}
				isBehind := func(id string) bool { checks++; return behind[id] }
				reached := false
				for event := range n {
					arrives := event
					if reversed {
						arrives = n - 1 - event
					}
					delete(behind, strconv.Itoa(arrives))
					if g.NeedsPass(n, 0, isBehind) {
						reached = true
						for i := range n {
							if id := strconv.Itoa(i); isBehind(id) {
								g.Behind(id)
								reached = false
							}
						}
					}
					if reached != (len(behind) == 0) {
						t.Fatalf("%d of %d items are behind, but reached is %t", len(behind), n, reached)
					}
				}
				if checks > 2*ItemsPerEvent*n {
					t.Errorf("%d checks for %d items", checks, n)
				}
				if g.NeedsPass(n, 0, isBehind) || !g.NeedsPass(n, 1, isBehind) {
					t.Error("only a new item needs a pass after the goal")
				}
			}
		}
	})
}
