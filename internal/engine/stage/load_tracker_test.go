package stage

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
)

// trackerAfter returns a tracker that has received events such as "L0 E1": the element Loaded on input 0, then End on
// input 1. B is BacklogEnd, D is Drained, and R is a batch of records. Inputs 1 and 2 lead to the second input.
func trackerAfter(c loadConfig, events string) (l *loadTracker, last disorder) {
	c.inputs, c.second = 3, []bool{false, true, true}
	l = newLoadTracker(c)
	kinds := map[byte]Kind{'L': Loaded, 'B': BacklogEnd, 'D': Drained, 'E': End}
	for event := range strings.FieldsSeq(events) {
		input := int(event[1] - '0')
		if event[0] == 'R' {
			last = l.receiveBatch(input)
		} else {
			l.receive(input, kinds[event[0]])
		}
	}
	return l, last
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
		l, _ := trackerAfter(c.config, c.events)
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

func TestLoadTrackerOrdersTheInputs(t *testing.T) {
	watches := loadConfig{head: graph.LoadWatched}
	once := loadConfig{head: graph.LoadSecondFirst}
	restored := loadConfig{head: graph.LoadSecondFirst, restored: true}
	always := loadConfig{head: graph.LoadSecondFirst, restored: true, awaitsBacklog: true}
	for name, c := range map[string]struct {
		config   loadConfig
		events   string
		paused   bool
		disorder disorder
	}{
		"no dependency":            {loadConfig{}, "R0 R1", false, inOrder},
		"awaits all inputs":        {loadConfig{head: graph.LoadAwaited}, "R0 R1", false, inOrder},
		"second input first":       {watches, "R1 R0", false, inOrder},
		"first input first":        {watches, "R0 R1", false, loadNotAwaited},
		"reported once":            {watches, "R0 R1 R1", false, inOrder},
		"start":                    {once, "", true, inOrder},
		"one channel is missing":   {once, "L0 L1", true, inOrder},
		"loaded":                   {once, "L1 E2 R0 R1", false, inOrder},
		"drained":                  {once, "L1 D2 E2", true, inOrder},
		"records despite a pause":  {once, "R0 R1", true, pauseBypassed},
		"backlog after a restore":  {restored, "L1 L2 R0 R1", false, backlogNotAwaited},
		"channel has caught up":    {restored, "L1 L2 B1 R0 R1", false, inOrder},
		"waits for the backlog":    {always, "L1 L2 B1", true, inOrder},
		"records during a backlog": {always, "L1 L2 R0 R1", true, pauseBypassed},
		"caught up":                {always, "L1 L2 B1 B2 R0 R1", false, inOrder},
	} {
		if l, got := trackerAfter(c.config, c.events); l.paused != c.paused || got != c.disorder {
			t.Errorf("%s: paused is %t and the disorder is %d, want %t and %d", name, l.paused, got, c.paused, c.disorder)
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
		if l, _ := trackerAfter(c.config, "E0 E1 E2"); l.needsResults() != c.want {
			t.Errorf("%s: needsResults is %t", name, !c.want)
		}
	}
}
