package state

import (
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Redistribute assigns the operator states of the old subtasks to the subtasks of a
// new parallelism.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func Redistribute(old [][]snapshot.ListState, parallelism int) [][]snapshot.ListState {
	return snapshot.Redistribute(old, parallelism)
}
