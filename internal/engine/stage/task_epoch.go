package stage

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/liveread"
)

// This file is a task's part in the epochs of served tables. Package liveread states the protocol.

// EpochConfig connects a task that leads to a served table to the epochs of its region.
type EpochConfig struct {
	*liveread.Epochs
	Member *liveread.Member
	// Outputs are the writers that lead to a served table.
	Outputs []Writer
	// Feed is nil unless the task has a source, and Table unless its first operator serves a table.
	Feed  *liveread.Feed
	Table *liveread.Writer
}

// PostObserve implements liveread.SourceTask.
func (t *Task) PostObserve() {
	select {
	case t.observe <- struct{}{}:
	default:
	}
}

// stepFeed is what a source does for its epochs before each step, even under back-pressure.
func (t *Task) stepFeed() (endedEpoch bool, err error) {
	select {
	case <-t.observe:
		t.observeSource()
	default:
	}
	return t.endDueEpoch()
}

// observeSource shows the position of the reader to the feed, unless the task holds back records before it.
func (t *Task) observeSource() {
	if t.Epoch.Feed != nil && !t.source.Pending() {
		t.Epoch.Feed.Observe(t.ends.loaded())
	}
}

// sourceIsPending reports whether the task has a source that holds back a part of its last batch. The position of the
// reader includes that part, so an epoch must include it too.
func (t *Task) sourceIsPending() bool { return t.source != nil && t.source.Pending() }

// endDueEpoch moves the task to the next epoch if it has handled all input of its own, and reports whether it has.
func (t *Task) endDueEpoch() (ended bool, err error) {
	if !t.Epoch.Member.Due() || t.sourceIsPending() {
		return false, nil
	}
	if err := t.flushEpoch(); err != nil {
		return false, err
	}
	t.Epoch.Feed.EndEpoch(t.ends.loaded())
	if err := t.Epoch.Table.EndEpoch(); err != nil {
		return false, t.tableError(err)
	}
	// Sync needs the results of these calls, which belong to a later epoch. Under steady input the operator might never
	// be empty, so it takes no records until it is.
	if t.awaitsResults() && t.Epoch.MustDrain() {
		t.async.draining = true
	}
	t.Epoch.Member.Next()
	return true, nil
}

// flushEpoch sends all results that are on their way to a served table.
func (t *Task) flushEpoch() error {
	// Views leave out a table until it is loaded, so a complete load must end within this epoch.
	if _, err := t.passLoaded(); err != nil {
		return err
	}
	cause := forced
	if t.flushing.holdsResults() && t.ends.loading() { // No view after the task shows this epoch.
		cause = whileIdle
	}
	if err := t.flush(flushChain, cause); err != nil {
		return err
	}
	for _, w := range t.Epoch.Outputs {
		w.Flush()
	}
	return t.aborted
}

// rest lets epochs pass while the task waits for input, unless it has something to do at the end of an epoch.
func (t *Task) rest() error {
	if t.Epoch.Member == nil {
		return nil
	}
	hasUnsentRecords := t.awaitsResults() || t.flushing.holdsResults() || t.sourceIsPending()
	if hasUnsentRecords {
		return nil
	}
	if err := t.flushEpoch(); err != nil { // Even a step without work, or a message, may have emitted records.
		return err
	}
	t.observeSource()
	// An epoch does not wake a task at rest. That task could neither publish its changed rows, nor void an epoch that
	// ends within a transaction of its reader.
	if !t.Epoch.Table.Dirty() && !t.Epoch.Feed.Unsettled() {
		t.Epoch.Member.Rest()
	}
	return nil
}

// tableError names the served table in an error of its sorted rows. err may be nil.
func (t *Task) tableError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("operator %q, subtask %d: %w", t.ID.Stage, t.ID.Subtask, err)
}
