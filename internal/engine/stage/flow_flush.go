package stage

import (
	"time"
)

// flush passes on what the task has collected.
func (t *Task) flush(scope flushScope, cause flushCause) error {
	if scope == flushNothing {
		return nil
	}
	t.flushing.beginFlush(scope, cause)
	defer t.flushing.endFlush()
	if err := t.each(Operator.Flush); err != nil || scope == flushChain {
		return err
	}
	t.sendNotices()
	for _, w := range t.Outputs {
		w.Flush()
	}
	return nil
}

// flushAfterStep follows a step that has done work.
func (t *Task) flushAfterStep(began time.Time) error {
	now := time.Now()
	scope := t.flushing.afterStep(t.pacer.report(began, now))
	if scope == flushAll { // A task that never waits must publish its busy time too.
		t.Utilization.begin(&t.Utilization.Busy, now)
		t.Utilization.Busy.Add(int64(now.Sub(t.last)))
		t.last = now
	}
	return t.flush(scope, whileBusy)
}

// Hold reports whether an operator may keep its results during this call of Flush. If so, the task calls Flush again
// when they are due.
func (c *Context) Hold() bool {
	t := c.task
	if t == nil {
		return false
	}
	var lastLoad time.Time
	if t.ends.loading() {
		lastLoad = t.lastWork
	}
	return t.flushing.mayHold(time.Now(), lastLoad)
}
