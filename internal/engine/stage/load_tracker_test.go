package stage

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
)

// trackerAfter returns a tracker that has received events such as "L0 E1": the element Loaded on input 0, then End on
// input 1. B is BacklogEnd, and D is Drained. Inputs 1 and 2 lead to the second input.
func trackerAfter(c loadConfig, events string) *loadTracker {
	c.inputs, c.second = 3, []bool{false, true, true}
	l := newLoadTracker(c)
	kinds := map[byte]Kind{'L': Loaded, 'B': BacklogEnd, 'D': Drained, 'E': End}
	for event := range strings.FieldsSeq(events) {
		l.receive(int(event[1]-'0'), kinds[event[0]])
	}
	return l
}

func TestLoadTrackerForwardsWhatAllInputsHaveDelivered(t *testing.T) {
	both := loadConfig{load: graph.LoadAwaited, backlog: graph.LoadAwaited}
	for name, c := range map[string]struct {
		config loadConfig
		events string
		// due is forwarded after the events, and atEnd if the input then ends.
		due, atEnd []Kind
	}{
		"nothing is tracked":     {loadConfig{}, "L0 L1 L2 B0 B1 B2", nil, []Kind{End}},
		"one input is missing":   {both, "L0 L1 L1 B0 B1", nil, []Kind{Drained, End}},
		"drain in the backlog":   {both, "L0 L1 L2 B0", []Kind{Loaded}, []Kind{Loaded, Drained, End}},
		"both ends":              {both, "L0 B0 L1 B1 L2 B2", []Kind{Loaded, BacklogEnd}, []Kind{End}},
		"End implies both":       {both, "L0 B0 E1 E2", []Kind{Loaded, BacklogEnd}, []Kind{End}},
		"End after Drained":      {both, "E0 E1 D2 E2", nil, []Kind{Drained, End}},
		"Loaded before Drained":  {both, "E0 E1 L2 D2 E2", []Kind{Loaded}, []Kind{Loaded, Drained, End}},
		"the load comes first":   {both, "B0 B1 B2", nil, []Kind{Drained, End}},
		"only the backlog":       {loadConfig{backlog: graph.LoadWatched}, "B0 B1 B2", []Kind{BacklogEnd}, []Kind{End}},
		"table that is not read": {loadConfig{ofTable: true}, "L0 L1 L2", []Kind{Loaded}, []Kind{End}},
	} {
		l := trackerAfter(c.config, c.events)
		var due []Kind
		for range 2 { // A repeated element must not make an end due again.
			if l.load.due() {
				l.load.advance(forwarded)
				due = append(due, Loaded)
			}
			if l.mayEndBacklog() && l.backlog.due() {
				l.backlog.advance(forwarded)
				due = append(due, BacklogEnd)
			}
			l.receive(0, Loaded)
		}
		if atEnd := l.lastElements(); !slices.Equal(due, c.due) || !slices.Equal(atEnd, c.atEnd) {
			t.Errorf("%s: forwarded %v and then %v, want %v and then %v", name, due, atEnd, c.due, c.atEnd)
		}
	}
}

func TestLoadTrackerPausesUntilTheBacklogOfTheSecondInputIsRead(t *testing.T) {
	for events, want := range map[string]bool{
		"":            true,
		"L1 L2":       true,
		"L1 L2 B0 B1": true,
		"L1 B1 D2 E2": true,
		"L1 L2 B1 B2": false,
		"L1 B1 E2":    false,
	} {
		if l := trackerAfter(loadConfig{head: graph.LoadSecondFirst}, events); l.paused != want {
			t.Errorf("after %q, paused is %t", events, l.paused)
		}
	}
}

func TestOnlyAnAwaitedEndWaitsForAsynchronousResults(t *testing.T) {
	for name, c := range map[string]struct {
		config loadConfig
		want   bool
	}{
		"watched load":    {loadConfig{load: graph.LoadWatched}, true},
		"watched backlog": {loadConfig{backlog: graph.LoadWatched}, false},
		"awaited backlog": {loadConfig{backlog: graph.LoadAwaited}, true},
		"scheduled run":   {loadConfig{backlog: graph.LoadWatched, scheduledRun: true}, true},
	} {
		if l := trackerAfter(c.config, "E0 E1 E2"); l.needsResults() != c.want {
			t.Errorf("%s: needsResults is %t", name, !c.want)
		}
	}
}
