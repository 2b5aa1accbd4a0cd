package endpoint

import (
	"strings"
	"testing"
)

func TestLateSplitRemedyNamesOnlyMissingOptions(t *testing.T) {
	for _, c := range []struct{ awaits, orders bool }{{false, false}, {true, false}, {true, true}} {
		remedy := lateSplitRemedy(c.awaits, c.orders)
		if strings.Contains(remedy, "AwaitDiscovery") == c.awaits || strings.Contains(remedy, "OrderFiles") == c.orders {
			t.Errorf("%+v: %s", c, remedy)
		}
	}
}

func TestSplitIsWatchedWhileItIsBehindItsSubtask(t *testing.T) {
	var n newSplits
	n.add("file", 100)
	n.observe("file", []int64{10}, 0, 100)
	if !n.watches("file") {
		t.Fatal("the split is no longer watched, although the other subtasks can make it late")
	}
	n.observe("file", []int64{20, 60}, 50, 100)
	n.observe("file", []int64{101}, 50, 100)
	if n.watches("file") || len(n.pending) != 1 || n.pending[0].records != 1 {
		t.Errorf("watched: %t, pending: %v", n.watches("file"), n.pending)
	}
}
