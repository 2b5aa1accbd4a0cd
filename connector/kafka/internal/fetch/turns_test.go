package fetch

import (
	"testing"
	"time"
)

func TestEveryBrokerGetsATurn(t *testing.T) {
	const brokers, room, unreachable = 10, 3, 4
	turns := NewTurns()
	now := time.Unix(1, 0)
	served := map[int32]int{}
	for turn := range 100 {
		free := room
		for b := range int32(brokers) { // The brokers always answer in this order.
			if turns.Waiting[b] || b == unreachable && turn > 0 {
				continue
			}
			turns.Observe(b, free > 0, now)
			if free > 0 {
				served[b]++
			}
			free--
		}
		now = now.Add(TurnLength)
		turns.Advance(now)
	}
	for b := range int32(brokers) {
		if b != unreachable && served[b] < 20 {
			t.Fatalf("turns by broker: %v", served)
		}
	}
	for range brokers {
		now = now.Add(TurnLength)
		turns.Advance(now)
	}
	if len(turns.Waiting) > 0 {
		t.Errorf("brokers wait although there is no backlog: %v", turns.Waiting)
	}
}
