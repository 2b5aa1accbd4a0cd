package window

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// BatchTrigger returns a trigger that divides a window, usually the [Global] window, into batches. A batch ends with
// its record number size, or when its first record has waited for maxWait on the wall clock. The end of the window or,
// for the global window, of the input ends the last batch. Each record of the window is in one result, and the global
// window of a key takes no state between two batches.
//
// size must be positive, and maxWait a positive whole number of milliseconds. Both may change across a restore; an open
// batch keeps its deadline. In batch mode the wall clock stands still, so maxWait has no effect. Sessions that merge
// also merge their batches, which can then exceed size.
func BatchTrigger(size int, maxWait time.Duration) Trigger {
	return Purging(batchTrigger{int64(size), maxWait})
}

// batchTrigger keeps the deadline of the batch in State[0]. State[1] is 1 while a batch is open. An earlyTrigger has
// the same state, with the deadline as its next early result.
type batchTrigger struct {
	size    int64
	maxWait time.Duration
}

func (batchTrigger) early() earlyTrigger { return earlyTrigger{processing: true} }

func (t batchTrigger) OnRecord(c *TriggerContext) (Action, error) {
	if c.Records >= t.size || c.reachedEnd(c.ProcessingTime) {
		return t.early().finish(c), nil
	}
	if c.State[1] == 0 {
		c.State = TriggerState{c.Now + t.maxWait.Milliseconds(), 1}
	}
	t.early().setTimers(c)
	return Continue, nil
}

func (t batchTrigger) OnEventTime(c *TriggerContext) (Action, error) { return t.early().finish(c), nil }

func (t batchTrigger) OnProcessingTime(c *TriggerContext) (Action, error) {
	return t.early().finish(c), nil
}

func (t batchTrigger) Merge(a, b TriggerState) TriggerState { return t.early().Merge(a, b) }

func (t batchTrigger) Kind() string { return fmt.Sprintf("batch(%d,%v)", t.size, t.maxWait) }

func (t batchTrigger) Err() error {
	if t.size <= 0 {
		return fmt.Errorf("batch of %d records: the number must be positive", t.size)
	}
	_, err := windowkind.PositiveMillis("batch wait", t.maxWait)
	return err
}
