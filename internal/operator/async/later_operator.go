package async

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/async/retryslots"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// publishMillis is the shortest time between two updates of the metrics of waiting records, each of which takes up to
// 0.1 ms.
const publishMillis = 100

// laterOp is the operator of stream.KeyedAsyncMap with the option AsyncRetryLater.
type laterOp struct {
	operator.Keyed
	caller
	backlog backlog
	// delaysEnd is true once the input has ended before the backlog. nextPublish is a wall clock in ms.
	delaysEnd   bool
	nextPublish int64
	// recheckedBy is the wall clock in ms by which the timers of the calls that the snapshot has interrupted are due.
	recheckedBy int64
}

var _ interface {
	stage.Asynchronous
	stage.Postponing
} = (*laterOp)(nil)

func (o *laterOp) DeclareStates(r *state.Registry) (operator.States, error) {
	o.declare(&o.Unkeyed, r)
	o.backlog.declare(&o.Keyed, o.spec, r)
	o.In[0].Receive, o.OnTimer = o.receive, o.onTimer
	return operator.RegistryStates(r), nil
}

func (o *laterOp) Open(c *stage.Context) error {
	if err := o.Keyed.Open(c); err != nil {
		return err
	}
	o.open(c)
	o.later = &laterCalls{Queue: o.Queue, options: *o.config.Later, backlog: &o.backlog, context: c}
	o.later.slots = retryslots.New(o.config.Limit)
	if !o.failures.Connected() && !c.Diverts() {
		o.keepLastChances()
	}
	if c.Restore != nil {
		if err := o.restoreRecords(c.Restore); err != nil {
			return err
		}
	}
	return o.publish()
}

// keepLastChances prepares for failures that fail the attempt of the job. A record that failed without a call would
// fail every attempt, even after the service has recovered.
func (o *laterOp) keepLastChances() {
	l := o.later
	l.lastChanceBefore = l.now() + 1
	if l.options.failExpired && o.Context.Subtask == 0 {
		o.Context.Logger.Warn("stream.AsyncFailExpired has no effect, because the first record that fails also fails " +
			"the job; add stream.AsyncFailuresTo, and read its side output")
	}
	l.options.failExpired = false
}

// restoreRecords queues the stored records. Those of a key are newer than its backlog.
func (o *laterOp) restoreRecords(r *stage.Restore) error {
	if err := o.backlog.countRestored(o.later.applyOptions); err != nil {
		return o.Fail(fmt.Errorf("restoring the waiting records: %w", err))
	}
	if o.HasWaiting() {
		o.recheckedBy = o.later.now() + recheckMillis
	}
	var arrivals []int64
	return o.restore(r, func(rows *stage.Rows, i int) {
		if i == 0 {
			arrivals = o.lists.arrivalTimes.Get()
		}
		if i < len(arrivals) {
			o.add(rows, i, arrivals[i])
		} else {
			o.add(rows, i, o.later.now())
		}
	})
}

func (o *laterOp) receive(rows *stage.Rows) error {
	o.Count(rows, rows.Times)
	now := o.later.now()
	for i := range rows.Len() {
		o.add(rows, i, now)
	}
	return nil
}

// add queues the record i.
func (o *laterOp) add(rows *stage.Rows, i int, arrived int64) {
	key := o.backlog.keyOf(o.Keys().At(rows.Keys, i), rows.Hashes[i])
	o.Add(o.spec.newItem(rows.Val(i), times{rows.Times[i], arrived}, o.Context.Diverts()), key)
}

// NextProcessingTime hides the timers from the stage, because they fire only when a retry can begin.
func (o *laterOp) NextProcessingTime() (int64, bool) { return 0, false }

// ProcessingTime implements stage.Operator.
func (o *laterOp) ProcessingTime(int64, int) (bool, error) { return false, nil }

// nextRetry returns the time of the next timer, if it could fire.
func (o *laterOp) nextRetry() (at int64, ok bool) {
	if o.later.slots.TimersAllowed() == 0 {
		return 0, false
	}
	return o.Keyed.NextProcessingTime()
}

// fireRetries begins as many due retries as there are slots for.
func (o *laterOp) fireRetries() error {
	if err := o.later.serveQueue(); err != nil {
		return o.Fail(err)
	}
	at, ok := o.nextRetry()
	if !ok || at > o.later.now() {
		return nil
	}
	_, err := o.FireProcessingTimers(o.later.now(), o.later.slots.TimersAllowed())
	return err
}

func (o *laterOp) onTimer(key erased.Ref, _ entry.Domain, at int64) error {
	if err := o.later.onTimer(o.backlog.keyOf(key, *entry.Hash(o.Cursor.P)), at); err != nil {
		return o.FailKey(err)
	}
	return nil
}

// Emit implements stage.Asynchronous.
func (o *laterOp) Emit(limit int) (int, error) {
	if err := o.fireRetries(); err != nil {
		return 0, err
	}
	n, err := o.caller.Emit(limit)
	n, o.later.moved = n+o.later.moved, 0
	if err == nil && o.backlog.changed && o.untilPublish() <= 0 {
		err = o.publish()
	}
	return n, err
}

// Due implements stage.Asynchronous.
func (o *laterOp) Due() (time.Duration, bool) {
	d, ok := o.Queue.Due()
	earlier := func(millis int64) {
		if other := time.Duration(max(millis, 0)) * time.Millisecond; !ok || other < d {
			d, ok = other, true
		}
	}
	if at, set := o.nextRetry(); set {
		earlier(at - o.later.now())
	}
	if o.later.slots.CanDequeue() {
		earlier(0)
	}
	if o.backlog.changed {
		earlier(o.untilPublish())
	}
	return d, ok
}

// Released implements stage.Asynchronous. The final watermark promises that no record follows, so it waits for the
// backlog.
func (o *laterOp) Released() (wm int64, empty bool) {
	wm, empty = o.Queue.Released()
	if wm == math.MaxInt64 && o.HasWaiting() {
		return o.finite, empty
	}
	return wm, empty
}

// HasWaiting implements stage.Postponing.
func (o *laterOp) HasWaiting() bool { return o.backlog.records > 0 }

// AwaitWaiting implements stage.Postponing.
func (o *laterOp) AwaitWaiting() {
	if o.delaysEnd || o.Context.ScheduledRun {
		return
	}
	o.delaysEnd, o.backlog.changed = true, true
	o.Context.Logger.Info("the input has ended, and the job waits for the outcomes of the records that are being retried; "+
		"a stop without a drain would keep them for the next start", "records", o.backlog.records, "keys", o.backlog.keys)
}

// HasRetriesDue implements stage.Postponing.
func (o *laterOp) HasRetriesDue(wall int64) bool {
	wall = max(wall, o.recheckedBy)
	at, ok := o.Keyed.NextProcessingTime()
	return ok && at <= wall || o.later.hasCallsDue(wall)
}

// untilPublish returns the milliseconds until a change of the backlog is published. A task may end with its backlog,
// and the clock of a stepped host must not be moved for metrics.
func (o *laterOp) untilPublish() int64 {
	if !o.HasWaiting() || o.Context.Stepped {
		return 0
	}
	return o.nextPublish - o.later.now()
}

// publish updates the metrics of the waiting records, and logs them.
func (o *laterOp) publish() (err error) {
	b := &o.backlog
	w := stage.WaitingRecords{Keys: b.keys, Records: b.records, Full: o.later.full(), DelaysEnd: o.delaysEnd}
	if o.HasWaiting() {
		var key *string
		if w.Since, key, w.Cause, err = b.oldestFailure(); err != nil {
			return o.Fail(err)
		}
		w.Cause = health.Message(o.Context.Context, w.Cause)
		now := o.later.now()
		o.nextPublish = now + publishMillis
		o.monitor.waiting(w, key, time.Duration(now-w.Since)*time.Millisecond, o.later.options.failExpired)
	}
	b.changed = false
	o.Context.Metrics.Waiting.Store(&w)
	return nil
}

func (o *laterOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	// Each periodic checkpoint would otherwise store all queued keys again. After a failure, such a key therefore waits
	// for the timer of queuedRecheckMillis.
	if b.Kind != snapshot.Checkpoint {
		if err := o.later.storeQueue(); err != nil {
			return stage.Part{}, o.Fail(err)
		}
	}
	part, err := o.snapshot()
	if err != nil {
		return part, err
	}
	keyed, err := o.Keyed.Snapshot(b)
	part.Keyed, part.Waiting = keyed.Keyed, new(o.backlog.records)
	return part, err
}

func (o *laterOp) Close() error { return o.CloseAfter(o.close) }
