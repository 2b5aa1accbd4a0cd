package master

import "slices"

// assignments tracks the splits that an enumerator has assigned and that no completed checkpoint
// holds as part of a reader yet, like Flink's SplitAssignmentTracker. Only the enumerator's
// goroutine uses it.
type assignments struct {
	list []assignment
	// returned maps a subtask to the checkpoint whose splits for that subtask have already been
	// returned to the enumerator.
	returned map[int]int64
}

type assignment struct {
	subtask int
	splits  [][]byte
	// before is the ID of the first snapshot taken after the assignment, or 0 if none has been
	// taken yet.
	before int64
}

func (a *assignments) add(subtask int, splits [][]byte) {
	if len(splits) > 0 {
		a.list = append(a.list, assignment{subtask: subtask, splits: splits})
	}
}

// snapshot records that all assignments so far precede snapshot id.
func (a *assignments) snapshot(id int64) {
	for i := len(a.list) - 1; i >= 0 && a.list[i].before == 0; i-- {
		a.list[i].before = id
	}
}

// complete forgets the assignments that the completed checkpoint id holds.
func (a *assignments) complete(id int64) { a.drop(func(l assignment) bool { return l.heldBy(id) }) }

// takeBack forgets the assignments of a failed reader and returns the splits that go back to the
// enumerator. These are held, the reader's splits in the checkpoint if the source reassigns them,
// followed by the splits assigned after the checkpoint. held is returned only once per checkpoint,
// because afterwards those splits belong to the readers to which the enumerator has reassigned
// them.
func (a *assignments) takeBack(subtask int, checkpoint int64, held [][]byte) (splits [][]byte) {
	if len(held) > 0 && a.returned[subtask] != checkpoint {
		if a.returned == nil {
			a.returned = map[int]int64{}
		}
		a.returned[subtask], splits = checkpoint, slices.Clone(held)
	}
	a.drop(func(l assignment) bool {
		if l.subtask == subtask && !l.heldBy(checkpoint) {
			splits = append(splits, l.splits...)
		}
		return l.subtask == subtask
	})
	return splits
}

func (l assignment) heldBy(checkpoint int64) bool { return l.before != 0 && l.before <= checkpoint }

func (a *assignments) drop(goes func(assignment) bool) {
	kept := a.list[:0]
	for _, l := range a.list {
		if !goes(l) {
			kept = append(kept, l)
		}
	}
	clear(a.list[len(kept):])
	a.list = kept
}
