package stage

import (
	"slices"
	"strconv"
)

// A TimeAssigner keeps a watermark for each split of its sources if no shuffle lies between them. Records do not carry
// their split. Instead, the element Splits travels between the batches. It names the split of the following records,
// and reports which splits have input left.

// SplitChange is news about one split.
type SplitChange struct {
	// ID is unique among the splits that reach a subtask, and the same in each run.
	ID    string
	State SplitState
	// At is set only with SplitsDiscovered.
	At int64
}

func (c SplitChange) isDiscovery() bool { return c.State == SplitsDiscovered }

// SplitState is the subject of a SplitChange.
type SplitState uint8

const (
	// SplitRead precedes records of the split. Its ID is empty if their split is not known.
	SplitRead SplitState = iota
	// SplitCaughtUp means that all records that the split is known to have precede the change.
	SplitCaughtUp
	// SplitUnread means that the split may have further records.
	SplitUnread
	// SplitBacklog means that its reader confirms a backlog, so that the split is not quiet while it waits for its turn.
	SplitBacklog
	// SplitFinished follows the last record of the split.
	SplitFinished
	// SplitsDiscovered has the ID of Context.UnknownSplits. The subtask of the source has announced all its splits with
	// records from before At, a time of the wall clock in milliseconds. It is math.MaxInt64 if no split can follow.
	SplitsDiscovered
)

// SplitRoutes has the channels of a task on which Splits travels.
type SplitRoutes struct {
	// Inputs has an element for each input of the task.
	Inputs  []SplitInput
	Outputs []Writer
}

// SplitInput describes an input of a task that has SplitRoutes.
type SplitInput struct {
	// Carries is true if the input has records that come from splits.
	Carries bool
	// Prefix precedes the ids of those splits. Two branches of one source have the same splits, at different positions.
	Prefix string

	// reading is the split of the input's next records. heard is true after the input's first Splits.
	reading string
	heard   bool
}

// TracksSplits reports whether the stage takes part in that exchange.
func (c *Context) TracksSplits() bool { return c.task != nil && c.task.Splits != nil }

// AnnounceSplits sends the changes of a source after its records so far. It takes ownership of the slice.
func (c *Context) AnnounceSplits(changes []SplitChange) error { return c.task.passSplits(changes) }

// UnknownSplits returns the id that stands for all splits of which the subtask has yet to learn.
func (c *Context) UnknownSplits() string { return c.Operator + "#" + strconv.Itoa(c.Subtask) }

// receiveSplits takes the element Splits of the input ch.
func (t *Task) receiveSplits(ch int, changes []SplitChange) error {
	in := &t.Splits.Inputs[ch]
	if !in.Carries {
		return nil
	}
	var news []SplitChange
	for _, c := range changes {
		switch {
		case c.State != SplitRead:
			news = append(news, SplitChange{ID: in.Prefix + c.ID, State: c.State, At: c.At})
		case c.ID == "":
			in.reading = ""
		default:
			in.reading = in.Prefix + c.ID
		}
	}
	if !in.heard {
		in.heard = true
		news = append(news, t.unheardSplits())
	}
	return t.applySplits(news)
}

// unheardSplits returns the change that stands for the inputs which have yet to announce their splits.
func (t *Task) unheardSplits() SplitChange {
	change := SplitChange{ID: t.Contexts[0].UnknownSplits(), State: SplitFinished}
	for _, in := range t.Splits.Inputs {
		if in.Carries && !in.heard {
			change.State = SplitUnread
		}
	}
	return change
}

// switchSplit precedes each batch of the input ch.
func (t *Task) switchSplit(ch int) error {
	if t.Splits == nil {
		return nil
	}
	in := &t.Splits.Inputs[ch]
	if !in.Carries || in.reading == t.readingSplit {
		return nil
	}
	t.readingSplit = in.reading
	return t.applySplits([]SplitChange{{ID: in.reading, State: SplitRead}})
}

// applySplits takes changes in their order with the input of the first operator.
func (t *Task) applySplits(changes []SplitChange) error {
	switch {
	case len(changes) == 0:
		return nil
	case t.async != nil:
		t.async.QueueSplits(changes)
		return nil
	case t.assigner != nil:
		t.assigner.ChangeSplits(changes)
		t.assigner.changed = t.assigner.changed || slices.ContainsFunc(changes, SplitChange.isDiscovery)
	}
	return t.passSplits(changes)
}

// passSplits sends changes after the results of the chain so far.
func (t *Task) passSplits(changes []SplitChange) error {
	if len(t.Splits.Outputs) == 0 {
		return nil
	}
	if err := t.flush(flushChain, forced); err != nil {
		return err
	}
	for _, w := range t.Splits.Outputs {
		w.Control(Element{Kind: Splits, Splits: &changes})
	}
	return nil
}
