package heap

import "testing"

func TestADistantTimerDoesNotKeepAPlanAlive(t *testing.T) {
	var a readAhead
	a.cover(1)
	a.cover(1 << 60)
	for at := range int64(100) {
		a.pass([]ref{{at: at}})
	}
	if a.left > 0 {
		t.Error("a plan for 2 timers is still in force after 100")
	}
}
