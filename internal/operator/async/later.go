package async

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
)

// Later is the value of stream.AsyncRetryLater.
type Later struct {
	Within     time.Duration
	MaxWaiting int
	// attempts is Retry.Attempts, or 0 for no limit.
	attempts int
}

const (
	// Retries take at most one in retryShare slots.
	retryShare = 10
	// A key keeps a timer during its calls, so that each snapshot has one for it. That timer is set again and again,
	// recheckMillis ahead, which is thus the longest wait of such a key after a restore.
	recheckMillis = 1000
)

// waitingRecord describes the first record of a backlog while it has a call.
type waitingRecord struct {
	position
	// attempts counts its earlier calls.
	attempts int
	// due is the time of the timer that has led to this call, directly or through the calls for earlier records.
	due int64
	// retry is true if the call counts toward the share of retries. That is so if a timer has caused it.
	retry bool
}

// laterCalls is the part of a Queue that moves records to the backlog of their key, and calls the function for them.
// See the package comment.
type laterCalls struct {
	*Queue
	options Later
	backlog *backlog
	context *stage.Context
	// lastChanceBefore is the time before which a deadline must not fail a record without one more call.
	lastChanceBefore int64

	// ready are the calls for waiting records that need a slot. They take turns with the input.
	ready     callFIFO
	inputTurn bool
	// retries counts the calls with waitingRecord.retry whose key is not free.
	retries int
	// finished are the calls whose outcome has to be handled. Unlike the results of other queues, they do not wait for
	// a fence, or one hanging call would hold up all keys. No later operator needs event time.
	finished callFIFO
	// moved counts the records that have joined a backlog without a call.
	moved int
}

// now returns the wall clock in milliseconds. In batch mode the clock of the context stands still, but retries must
// not.
func (l *laterCalls) now() int64 {
	if l.context.Batch && !l.stepped {
		return time.Now().UnixMilli()
	}
	return l.context.Now()
}

// full reports whether so many records wait that the input must stop.
func (l *laterCalls) full() bool { return l.backlog.records >= int64(l.options.MaxWaiting) }

// freeRetries returns the number of retries that may begin.
func (l *laterCalls) freeRetries() int { return max(l.config.Limit/retryShare, 1) - l.retries }

func (l *laterCalls) expiry(arrived int64) int64 { return arrived + l.options.Within.Milliseconds() }

// nextToStart returns a call for a free slot, or nil.
func (l *laterCalls) nextToStart() (*call, error) {
	l.inputTurn = !l.inputTurn
	if len(l.ready) > 0 && !l.inputTurn {
		return l.ready.pop(), nil
	}
	if c, err := l.nextOfInput(); c != nil || err != nil {
		return c, err
	}
	return l.ready.pop(), nil
}

// nextOfInput returns the next call of a key without a backlog, or nil. It moves the records before it to their
// backlogs.
func (l *laterCalls) nextOfInput() (*call, error) {
	if c := l.keys.ready.pop(); c != nil {
		return c, nil
	}
	for !l.full() {
		c := l.admitNext()
		if c == nil {
			break
		}
		moved, err := l.joinBacklog(c)
		if err != nil {
			return nil, err
		}
		if !moved && l.keys.admit(c) {
			return c, nil
		}
	}
	return nil, nil
}

// joinBacklog moves a record to the backlog of its key, if there is one.
func (l *laterCalls) joinBacklog(c *call) (moved bool, err error) {
	if l.backlog.keys == 0 {
		return false, nil
	}
	err = l.backlog.with(c.key, func() error {
		if !l.backlog.exists() {
			return nil
		}
		moved = true
		l.moved++
		return l.store(c)
	})
	return moved, err
}

// store moves an admitted record to the backlog of the current key.
func (l *laterCalls) store(c *call) error {
	if err := l.backlog.push(c); err != nil {
		return l.out.Describe(c.record, err)
	}
	l.remove(c)
	return nil
}

// onTimer retries the first record of the current key, or fails it if its time is over.
func (l *laterCalls) onTimer(key Key, at int64) error {
	now := l.now()
	l.backlog.setTimer(max(now, at) + recheckMillis)
	if l.keys.last[key] != nil {
		return nil
	}
	record, first, err := l.backlog.first()
	if err != nil {
		return err
	}
	last, err := l.backlog.failure.Get()
	if err != nil {
		return err
	}
	attempts := int(last.Attempts)
	c := l.take(key, record, &waitingRecord{position: first, attempts: attempts, due: at, retry: true})
	expiry := l.expiry(first.Arrived)
	if attempts > 0 && now >= expiry && expiry >= l.lastChanceBefore {
		c.returned, c.outcome = true, Outcome{l.expiredError(last.err()), attempts}
		l.finished.push(c)
		return l.checkOutcome(c)
	}
	if attempts > 0 {
		l.monitor.retried(last.err())
	}
	l.ready.push(c)
	return nil
}

// take returns the call for the first record of a backlog. The key must be free.
func (l *laterCalls) take(key Key, r Record, w *waitingRecord) *call {
	c := &call{record: r, key: key, waiting: w}
	l.keys.admit(c)
	if w.retry {
		l.retries++
	}
	return c
}

func (l *laterCalls) expiredError(last error) error {
	return fmt.Errorf("%w: no attempt has succeeded within %v; last error: %w", ErrTimeout, l.options.Within, last)
}

// finish decides whether the record of a resolved call has its outcome, or waits for another call.
func (l *laterCalls) finish(c *call) {
	l.finished.push(c)
	o := &c.outcome
	if c.waiting != nil {
		o.Attempts += c.waiting.attempts
	}
	if o.Err == nil || c.permanent || l.options.attempts > 0 && o.Attempts >= l.options.attempts {
		return
	}
	_, _, at := c.record.(item).parts()
	// A call has no attempt if it has timed out before its goroutine could run.
	c.postponed = l.now() < l.expiry(at.arrived) || o.Attempts == 0
	if !c.postponed {
		o.Err = l.expiredError(o.Err)
	}
}

// returned notes that the function has returned.
func (l *laterCalls) returned(c *call) {
	c.returned = true
	l.freeKey(c)
}

// freeKey lets the next call of the key start, if it no longer has to wait for c.
func (l *laterCalls) freeKey(c *call) {
	if !c.returned || !c.handled {
		return
	}
	l.keys.returned(c)
	if c.waiting != nil && c.waiting.retry {
		l.retries--
	}
}

// emit handles at most limit outcomes.
func (l *laterCalls) emit(limit int) (n int, err error) {
	for ; n < limit && len(l.finished) > 0 && err == nil; n++ {
		err = l.handle(l.finished.pop())
	}
	return n, err
}

func (l *laterCalls) handle(c *call) error {
	c.handled = true
	if c.postponed {
		defer l.freeKey(c)
		return l.backlog.with(c.key, func() error { return l.postpone(c) })
	}
	l.freeKey(c)
	l.out.Deliver(c.record, c.outcome)
	if c.waiting == nil {
		l.remove(c)
		return nil
	}
	return l.backlog.with(c.key, func() error { return l.proceed(c) })
}

// postpone sets the timer for the next call of a record. A new record begins a backlog, together with the records of
// its key that the queue has admitted.
func (l *laterCalls) postpone(c *call) error {
	if c.waiting == nil {
		for next := c; next != nil; next = next.successor {
			if err := l.store(next); err != nil {
				return err
			}
		}
		c.successor, l.keys.last[c.key] = nil, c
	}
	_, _, at := c.record.(item).parts()
	l.backlog.setTimer(min(l.now()+l.delayAfter(c.outcome.Attempts), l.expiry(at.arrived)))
	return l.backlog.noteFailure(c.key, c.outcome.Attempts, c.outcome.Err)
}

// delayAfter returns the wait after a number of attempts, in milliseconds.
func (l *laterCalls) delayAfter(attempts int) int64 {
	delay := l.config.Delay
	for ; attempts > 1 && delay < l.config.MaxDelay; attempts-- {
		delay += min(delay, l.config.MaxDelay-delay)
	}
	return max(delay.Milliseconds(), 1)
}

// proceed removes a waiting record that has its outcome, and prepares the call for the next record.
//
// That call needs no timer if the service has answered, so a backlog is worked off with all slots. After any other
// failure it counts as a retry. A key also goes back to the timers if enough others are ready, which bounds their
// memory and gives every key its turn.
func (l *laterCalls) proceed(c *call) error {
	next, at, err := l.backlog.pop(c.key, c.waiting.position)
	if next == nil || err != nil {
		return err
	}
	answered := c.outcome.Err == nil || c.permanent
	switch {
	case answered && len(l.ready) < l.config.Limit:
		l.ready.push(l.take(c.key, next, &waitingRecord{position: at, due: c.waiting.due}))
	case l.context.ScheduledRun: // The run waits only for the timers that were due at the end of its input.
		l.backlog.setTimer(c.waiting.due)
	default:
		l.backlog.setTimer(l.now())
	}
	return l.backlog.resetAttempts()
}

// hasCallsDue reports whether a call that follows from a timer up to a time has no outcome yet.
func (l *laterCalls) hasCallsDue(wall int64) bool {
	for _, c := range l.keys.last {
		if c.waiting != nil && c.waiting.due <= wall && !c.handled {
			return true
		}
	}
	return false
}
