package worker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestSubtaskRefersOnlyToTheFilesOfItsState(t *testing.T) {
	r := &Restored{ShareFiles: true, ops: map[string]*snapshot.Operator{}, files: map[string]snapshot.File{}}
	for _, id := range []string{"own", "other"} {
		op := &snapshot.Operator{ID: id, Parallelism: 4, MaxParallelism: 8}
		for i := range op.Parallelism {
			s := snapshot.Subtask{Index: i, File: fmt.Sprint(id, i), Deltas: []string{fmt.Sprint(id, i, "+")}}
			for _, name := range s.DataFiles() {
				r.files[name] = snapshot.File{Name: name}
			}
			op.Subtasks = append(op.Subtasks, s)
		}
		r.ops[id] = op
	}
	for parallelism, want := range map[int][]string{2: {"own2", "own2+", "own3", "own3+"}, 4: {"own1", "own1+"}, 8: {"own0", "own0+"}} {
		s := &graph.Stage{Nodes: []*graph.Node{{ID: "own", Keyed: true}, {ID: "new", Keyed: true}}, Parallelism: parallelism, MaxParallelism: 8}
		var got []string
		for _, f := range r.sharedFilesOf(s, 1) {
			got = append(got, f.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("subtask 1 of %d has the files %v, want %v", parallelism, got, want)
		}
	}
}
