package coord

import (
	"maps"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestOperatorsOfOneFileHaveTheirOwnSizes(t *testing.T) {
	inFile := []snapshot.Subtask{{File: "f"}}
	var p progress
	p.add(Ack{
		Operators: []snapshot.Operator{{ID: "a", Subtasks: inFile}, {ID: "b", Subtasks: inFile}},
		Files:     []snapshot.File{{Name: "f", Size: 100}}, OperatorBytes: map[string]int64{"a": 20, "b": 70},
	}, 0)
	if want := map[string]int64{"a": 30, "b": 70}; !maps.Equal(p.stateBytes, want) || p.fullBytes != 100 {
		t.Errorf("%v of %d bytes, want %v", p.stateBytes, p.fullBytes, want)
	}
}
