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

// endDueEpoch moves the task to the next epoch if it has handled all input of its own, and reports whether it has.
func (t *Task) endDueEpoch() (ended bool, err error) {
	if !t.Epoch.Member.Due() || t.source != nil && t.source.Pending() {
		return false, nil
	}
	if err := t.flushEpoch(); err != nil {
		return false, err
	}
	t.Epoch.Feed.EndEpoch(t.ends.loaded())
	if err := t.Epoch.Table.EndEpoch(); err != nil {
		return false, t.tableError(err)
	}
	if t.awaitsResults() && t.Epoch.MustDrain() {
		t.async.draining = true
	}
	t.Epoch.Member.Next()
	return true, nil
}

// flushEpoch sends all results that are on their way to a served table.
func (t *Task) flushEpoch() error {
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
	if t.Epoch.Member == nil || t.awaitsResults() || t.flushing.holdsResults() || t.source != nil && t.source.Pending() {
		return nil
	}
	if err := t.flushEpoch(); err != nil { // Even a step without work, or a message, may have emitted records.
		return err
	}
	t.observeSource()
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
