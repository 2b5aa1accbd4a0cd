package worker

import (
	"math"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

func TestUpgradeBoundsTheResultsOfASinkWithoutMeasurements(t *testing.T) {
	at := func(watermark int64) snapshot.Subtask {
		return snapshot.Subtask{Unkeyed: snapshot.Unkeyed{Watermark: &watermark}}
	}
	m := snapshot.NewIndex(&snapshot.Metadata{Triggered: 7500, Operators: []snapshot.Operator{
		{ID: "op", Subtasks: []snapshot.Subtask{at(1500), at(2500)}},
		{ID: "out", Kind: "sink", Subtasks: []snapshot.Subtask{{}}},
	}})
	seconds := window.Tumbling(time.Second)
	for want, w := range map[int64]*graph.Windows{1999: {Assigner: windowkind.Assigner(seconds)}, 7500: nil, 7999: {Assigner: windowkind.Assigner(seconds), Triggered: true}} {
		in := &graph.Node{ID: "in", Role: graph.Source}
		op := &graph.Node{ID: "op", Role: graph.Operator, Windows: w, Inputs: []graph.Edge{{From: in}}}
		sink := &graph.Node{ID: "out", Kind: "sink", Role: graph.Sink, Inputs: []graph.Edge{{From: op}}}
		if p := reprocess.Restore(storedPublished(sink, m), true); p.Newest != want || p.Watermark != math.MinInt64 {
			t.Errorf("got %+v, want the newest result at %d and no watermark", p, want)
		}
	}
}
