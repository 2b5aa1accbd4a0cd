package snapshot

import (
	"math"
	"slices"
	"testing"
)

func TestDowntimesDoNotCountTowardTheAge(t *testing.T) {
	d := Downtimes{{100, 200}, {300, math.MaxInt64}}.EndedAt(400)
	for at, age := range map[int64]int64{50: 160, 150: 110, 250: 60, 405: 5} {
		if d.Keeps(at, age, 410, nil) || !d.Keeps(at, age+1, 410, nil) {
			t.Errorf("a value from %d does not have the age %d", at, age)
		}
	}
}

func TestDowntimesOfSubtasksAreUnited(t *testing.T) {
	op := Operator{Subtasks: make([]Subtask, 3)}
	op.Subtasks[0].Downtimes = Downtimes{{1, 5}, {8, 12}}
	op.Subtasks[2].Downtimes = Downtimes{{1, 6}}
	if got, want := op.Downtimes(Downtime{11, 20}), (Downtimes{{1, 6}, {8, 20}}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for i := range int64(maxDowntimes) {
		op.Subtasks[1].Downtimes = append(op.Subtasks[1].Downtimes, Downtime{100 + 10*i, 105 + 10*i})
	}
	if got := op.Downtimes(); len(got) != maxDowntimes || got[0] != (Downtime{1, 105}) {
		t.Errorf("the oldest downtimes are not joined: %v", got)
	}
}
