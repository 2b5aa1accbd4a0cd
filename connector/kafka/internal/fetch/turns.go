package fetch

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// TurnLength is the time after which Turns selects the brokers again.
const TurnLength = 100 * time.Millisecond

// Turns lets brokers take turns while a reader has no room for a batch from each. Otherwise
// the slowest broker would always be refused. A broker that sends nothing needs no turn, so a quiet
// or unreachable broker delays the others by one turn at most.
type Turns struct {
	// Waiting holds the brokers that must not be asked in this turn.
	Waiting map[int32]bool
	// answered holds the brokers that have sent batches in this turn: true if any was accepted.
	answered map[int32]bool
	// refused is true if a whole response was refused in this turn.
	refused    bool
	lastServed map[int32]time.Time
	// width is the number of brokers per turn.
	width int
	ends  time.Time
}

// NewTurns returns turns in which no broker waits.
func NewTurns() Turns {
	return Turns{Waiting: map[int32]bool{}, answered: map[int32]bool{}, lastServed: map[int32]time.Time{}}
}

// Observe notes a response with batches. served is false if all batches were refused.
func (t *Turns) Observe(broker int32, served bool, now time.Time) {
	t.answered[broker] = t.answered[broker] || served
	if served {
		t.lastServed[broker] = now
	} else {
		t.refused = true
	}
}

// Advance begins the next turn if it is due, and reports whether Waiting may have changed.
func (t *Turns) Advance(now time.Time) bool {
	if now.Before(t.ends) {
		return false
	}
	changed := t.refused || len(t.Waiting) > 0
	if changed {
		served := 0
		for broker, ok := range t.answered {
			t.Waiting[broker] = true
			if ok {
				served++
			}
		}
		t.width++
		if t.refused {
			t.width = max(1, served*3/4)
		}
		queue := slices.SortedFunc(maps.Keys(t.Waiting), func(a, b int32) int {
			return cmp.Or(t.lastServed[a].Compare(t.lastServed[b]), cmp.Compare(a, b))
		})
		for _, broker := range queue[:min(t.width, len(queue))] {
			delete(t.Waiting, broker)
		}
	}
	clear(t.answered)
	t.refused, t.ends = false, now.Add(TurnLength)
	return changed
}
