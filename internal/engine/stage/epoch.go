package stage

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/liveread"
)

// The end of an epoch is a barrier without a snapshot; see package liveread. At most one is in flight, so it
// needs no id. A task aligns it like the barrier of a checkpoint, by not reading the inputs that have delivered it.
//
// Sources can send an epoch and a checkpoint in different orders, and the two alignments would then wait for each
// other. The epoch gives way: a task that meets both voids the epoch, and then no task blocks an input for it. A task
// that has met only the epoch could otherwise stop a producer that has yet to pass on the checkpoint.

// EpochConfig connects a task that leads to a served table to the epochs of its region.
type EpochConfig struct {
	*liveread.Epochs
	// Outputs are the writers that lead to a served table.
	Outputs []Writer
	// Feed is nil unless the task has a source, and Table unless its first operator serves a table.
	Feed  *liveread.Feed
	Table *liveread.Writer
}

// epochEnd is the alignment of the end of an epoch.
type epochEnd struct {
	// delivered counts the inputs that have delivered it.
	delivered int
	void      bool
	// number counts the ends that all inputs have delivered.
	number int64
	// held is true while it waits for the results of an Asynchronous operator.
	held bool
}

// PostEpoch implements liveread.SourceTask.
func (t *Task) PostEpoch() { t.mail.post(message{epoch: true}) }

// PostObserve implements liveread.SourceTask.
func (t *Task) PostObserve() { t.mail.post(message{read: t.observeSource}) }

// observeSource shows the position of the reader to the feed, unless the task holds back records before it.
func (t *Task) observeSource() {
	if t.Epoch.Feed != nil && !t.source.Pending() {
		t.Epoch.Feed.Observe(t.initial.passed.Load())
	}
}

// alignEpoch handles the end of an epoch on one input.
func (t *Task) alignEpoch(input int) error {
	t.epoch.delivered++
	if t.aligning != 0 {
		t.voidEpoch()
	}
	if t.epoch.delivered < len(t.Inputs) {
		t.blocked[input] = !t.epoch.void
		if t.blocked[input] && t.epoch.delivered == 1 {
			t.giveWayOnVoid()
		}
		return nil
	}
	if !t.epoch.void {
		clear(t.blocked)
	}
	t.epoch = (epochEnd{number: t.epoch.number + 1})
	if t.async != nil && t.Epoch.Syncing() {
		t.epoch.held = true
		return nil
	}
	return t.endEpoch()
}

// giveWayOnVoid ends the alignment in progress if another task voids its epoch.
func (t *Task) giveWayOnVoid() {
	number := t.epoch.number
	giveWay := func() {
		if t.epoch.number == number && !t.epoch.void { // No checkpoint is being aligned, or the epoch would be void here.
			t.epoch.void = true
			clear(t.blocked)
		}
	}
	t.Epoch.OnVoid(func() { t.mail.post(message{read: giveWay}) })
}

// voidEpoch gives up the alignment of an epoch, if one is in progress. It reports whether it has.
func (t *Task) voidEpoch() bool {
	if t.epoch.delivered == 0 || t.epoch.void {
		return false
	}
	t.epoch.void = true
	t.Epoch.Void()
	return true
}

// releaseEpoch passes on a held end once the Asynchronous operator is empty.
func (t *Task) releaseEpoch() (released bool, err error) {
	if !t.epoch.held {
		return false, nil
	}
	if _, empty := t.async.Released(); !empty {
		return false, nil
	}
	t.epoch.held = false
	return true, t.endEpoch()
}

// endEpoch flushes the records of the epoch, and passes on its end.
func (t *Task) endEpoch() error {
	if _, err := t.passLoaded(); err != nil {
		return err
	}
	if err := t.flushOperators(); err != nil {
		return err
	}
	t.Epoch.Feed.EndEpoch(t.initial.passed.Load())
	for _, w := range t.Epoch.Outputs {
		w.Control(Element{Kind: EpochEnd})
	}
	return t.tableError(t.Epoch.Table.EndEpoch())
}

// tableError names the served table in an error of its sorted rows. err may be nil.
func (t *Task) tableError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("operator %q, subtask %d: %w", t.ID.Stage, t.ID.Subtask, err)
}
