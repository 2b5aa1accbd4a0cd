package master

import "github.com/weirstream/weir/internal/engine/stage"

// A restored watermark must wait for the splits that were added while the job was down, or their records would be
// late. An enumerator looks for them when it starts, either at once or in calls of CallAsync without a delay. A hybrid
// source also waits for an answer of each reader. This file tells the readers when all that is done.

// An assigner that keeps the splits apart needs the same event, and must also know whether splits remain unassigned.

// firstSplits belongs to the enumerator's goroutine.
type firstSplits struct {
	// started is true once the enumerator has started and knows all readers.
	started bool
	// delays counts the calls of that start whose first result has not been handled, and the other delays.
	delays int
	// waiting lists the subtasks whose readers await the event. always is graph.Stage.TracksSplits.
	waiting []int
	always  bool
	// queued is the argument of jobcontext.Values.DeclareSplitQueue, or nil.
	queued func() bool
}

// alwaysAnnounceFirstSplits makes each reader await the event. It must precede run.
func (e *enumerator) alwaysAnnounceFirstSplits() {
	e.first.always = true
	e.first.waiting = nil
	for subtask := range e.readers {
		e.first.waiting = append(e.first.waiting, subtask)
	}
}

// awaitFirstResult wraps the handler of an immediate call of CallAsync.
func (e *enumerator) awaitFirstResult(handle func(any, error) error) func(any, error) error {
	if e.first.started {
		return handle
	}
	done := e.delayFirstSplits()
	handled := false
	return func(result any, err error) error {
		err = handle(result, err)
		if err != nil || handled {
			return err
		}
		handled = true
		return done()
	}
}

// delayFirstSplits implements jobcontext.Values.DelayFirstSplits.
func (e *enumerator) delayFirstSplits() (done func() error) {
	e.first.delays++
	return func() error {
		e.first.delays--
		return e.announceFirstSplits()
	}
}

// announceFirstSplits sends stage.SourceEvent.FirstSplitsAssigned to the waiting readers, unless a delay remains.
func (e *enumerator) announceFirstSplits() error {
	if e.first.delays > 0 {
		return nil
	}
	for _, subtask := range e.first.waiting {
		if err := e.Send(subtask, stage.SourceEvent{FirstSplitsAssigned: true}); err != nil {
			return err
		}
	}
	e.first.waiting = nil
	return nil
}
