package connectortest

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/contract/ability"
)

// assignment is an encoded split that was assigned to a reader.
type assignment struct {
	subtask int
	split   []byte
}

// checkpointState is the state of the run at a snapshot, to which FailReader rolls back.
type checkpointState struct {
	records  int // number of records emitted before the snapshot
	assigned int // number of assignments before the snapshot
	splits   [][][]byte
}

// complete makes snapshot id the checkpoint from which failed readers restart.
func (r *SourceRun[T, S, E]) complete(id int64) {
	t, ok := r.taken[id]
	if !ok {
		return
	}
	r.completed = t
	for n, other := range r.taken {
		if n <= id {
			delete(r.taken, n)
			continue
		}
		other.assigned -= t.assigned
		r.taken[n] = other
	}
	r.assigned = slices.Delete(r.assigned, 0, t.assigned)
	r.completed.assigned = 0
}

// FailReader simulates a region failover: the readers of the given subtasks fail together, while
// the enumerator and the other readers keep running.
//
// The records that the failed readers emitted since the last completed checkpoint are removed from
// Records. The enumerator gets back the splits assigned to them since that checkpoint, or all their
// splits if the source is a [connector.SplitReassigner]. New readers then resume from the
// checkpoint.
func (r *SourceRun[T, S, E]) FailReader(subtasks ...int) error {
	failed := func(subtask int) bool { return slices.Contains(subtasks, subtask) }
	r.registered = slices.DeleteFunc(r.registered, failed)
	var err error
	for _, subtask := range subtasks {
		err = errors.Join(err, r.readers[subtask].reader.Close())
	}
	if err != nil {
		return err
	}

	kept := r.records[:r.completed.records:r.completed.records]
	for _, e := range r.records[r.completed.records:] {
		if !failed(e.Subtask) {
			kept = append(kept, e)
		}
	}
	r.records = kept
	clear(r.taken) // the failure aborts the checkpoints in progress

	for _, subtask := range subtasks {
		if err := r.addSplitsBack(subtask); err != nil {
			return err
		}
	}
	for _, subtask := range subtasks {
		if err := r.open(subtask, len(r.readers)); err != nil {
			return err
		}
	}
	for _, subtask := range subtasks {
		r.registered = append(r.registered, subtask)
		slices.Sort(r.registered)
		if err := r.enumerator.AddReader(subtask); err != nil {
			return err
		}
	}
	return nil
}

// addSplitsBack returns the splits that a failed reader has lost to the enumerator.
func (r *SourceRun[T, S, E]) addSplitsBack(subtask int) error {
	var back [][]byte
	if r.reassigns() {
		back, r.completed.splits[subtask] = r.completed.splits[subtask], nil
	}
	r.assigned = slices.DeleteFunc(r.assigned, func(a assignment) bool {
		if a.subtask == subtask {
			back = append(back, a.split)
		}
		return a.subtask == subtask
	})
	if len(back) == 0 {
		return nil
	}
	splits, err := r.decode(back)
	if err != nil {
		return err
	}
	return r.enumerator.AddSplitsBack(splits, subtask)
}

func (r *SourceRun[T, S, E]) reassigns() bool {
	return ability.Of(r.source).ReassignSplits()
}

// Pause calls PauseSplits on the reader of a subtask.
func (r *SourceRun[T, S, E]) Pause(subtask int, pause, resume []string) error {
	rd := r.readers[subtask]
	rd.idle = false
	return rd.reader.PauseSplits(pause, resume)
}
