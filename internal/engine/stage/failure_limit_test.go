package stage

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
)

func TestLimitCoversTheLastHour(t *testing.T) {
	var now time.Duration
	l := NewLimit(&graph.Node{Failures: graph.Failures{MaxPerHour: 6}}, func() int64 { return now.Milliseconds() })
	for range 100 {
		now += 10 * time.Minute
		if l.Add(1) != nil {
			t.Fatalf("six records per hour exceed the limit after %v", now)
		}
	}
	if l.Add(1) == nil {
		t.Error("the seventh record of an hour does not exceed the limit")
	}
}
