package async

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/async/retryslots"
)

// Later is the value of stream.AsyncRetryLater.
type Later struct {
	Within     time.Duration
	MaxWaiting int
	// attempts is Retry.Attempts, or 0 for no limit.
	attempts int
	// failExpired is true with stream.AsyncFailExpired.
	failExpired bool
}

const (
	// A key keeps a timer during its calls, so that each snapshot has one for it. That timer is set again and again,
	// recheckMillis ahead, which is thus the longest wait of such a key after a restore.
	recheckMillis = 1000
	// queuedRecheckMillis is recheckMillis for a key in the queue of retryslots.Slots. It is longer, because there can be many
	// such keys, and each new timer is a change of the state.
	queuedRecheckMillis = 60_000
)

// waitingRecord describes the first record of a backlog while it has a call.
type waitingRecord struct {
	position
	// attempts counts its earlier calls.
	attempts int
	// due is the time of the timer that has led to this call, directly or through the calls for earlier records.
	due  int64
	slot retryslots.Kind
	// skipped is true if the record fails without this call, because its time is over.
	skipped bool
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
	// slots counts the calls for waiting records until their key is free.
	slots retryslots.Slots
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

// onTimer begins the turn of the current key, unless the key has a call or must wait for a slot.
func (l *laterCalls) onTimer(key Key, at int64) error {
	now := max(l.now(), at)
	if l.keys.last[key] != nil {
		l.backlog.setTimer(now + recheckMillis)
		return nil
	}
	last, err := l.backlog.failure.Get()
	if err != nil {
		return err
	}
	k := retryslots.DueKey{Key: key, Due: at}
	if !last.timedOut() {
		return l.beginTurn(k, retryslots.Retry, last)
	}
	if !l.slots.IsQueued(key) && l.slots.Admit(k) {
		return l.beginTurn(k, retryslots.Hanging, last)
	}
	l.backlog.setTimer(now + queuedRecheckMillis)
	return nil
}

// serveQueue begins the turns of the hanging keys for which slots have become free. No key may be current.
func (l *laterCalls) serveQueue() error {
	for l.slots.CanDequeue() {
		k := l.slots.Dequeue()
		err := l.backlog.with(k.Key, func() error {
			last, err := l.backlog.failure.Get()
			if err != nil {
				return err
			}
			return l.beginTurn(k, retryslots.Hanging, last)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// storeQueue gives the queued keys the timers with which they became due. A restore has no queue, but it then finds
// those keys due and in order. If the operator continues instead, the timers fire again, and the keys keep their places.
// No key may be current.
func (l *laterCalls) storeQueue() error {
	for _, k := range l.slots.Queue() {
		err := l.backlog.with(k.Key, func() error {
			l.backlog.setTimer(k.Due)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// beginTurn gives a slot to the current key. The turn lasts until the key has had a call, or has no record left.
func (l *laterCalls) beginTurn(k retryslots.DueKey, slot retryslots.Kind, last lastFailure) error {
	l.backlog.setTimer(max(l.now(), k.Due) + recheckMillis)
	record, first, err := l.backlog.first()
	if err != nil {
		return err
	}
	w := &waitingRecord{position: first, attempts: int(last.Attempts), due: k.Due, slot: slot}
	return l.callOrSkip(l.take(k.Key, record, w), last)
}

// callOrSkip prepares the call for a waiting record, or fails the record if it gets no further call.
func (l *laterCalls) callOrSkip(c *call, last lastFailure) error {
	w := c.waiting
	expiry := l.expiry(w.Arrived)
	expired := l.now() >= expiry && expiry >= l.lastChanceBefore
	switch {
	case expired && w.attempts > 0:
		return l.skip(c, l.expiredError(last.err()))
	case expired && w.slot == retryslots.Hanging && l.options.failExpired:
		return l.skip(c, l.uncalledError(last.err()))
	case w.attempts > 0:
		l.monitor.retried(last.err())
	}
	l.ready.push(c)
	return nil
}

// skip fails a waiting record instead of calling the function.
func (l *laterCalls) skip(c *call, err error) error {
	c.waiting.skipped = true
	c.returned, c.outcome = true, Outcome{err, c.waiting.attempts}
	l.finished.push(c)
	return l.checkOutcome(c)
}

// take returns the call for the first record of a backlog. The key must be free.
func (l *laterCalls) take(key Key, r Record, w *waitingRecord) *call {
	c := &call{record: r, key: key, waiting: w}
	l.keys.admit(c)
	l.slots.Count(w.slot, 1)
	return c
}

func (l *laterCalls) expiredError(last error) error {
	return fmt.Errorf("%w: no attempt has succeeded within %v; last error: %w", ErrTimeout, l.options.Within, last)
}

func (l *laterCalls) uncalledError(last error) error {
	return fmt.Errorf("%w: the record has waited for %v, and stream.AsyncFailExpired fails it without a call; "+
		"last error of its key: %w", ErrTimeout, l.options.Within, last)
}

// finish decides whether the record of a resolved call has its outcome, or waits for another call.
func (l *laterCalls) finish(c *call) {
	l.finished.push(c)
	o := &c.outcome
	c.cause = o.Err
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
	if c.waiting != nil {
		l.slots.Count(c.waiting.slot, -1)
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
	l.out.Deliver(c.record, c.outcome)
	if c.waiting != nil {
		l.freeKey(c)
		return l.backlog.with(c.key, func() error { return l.proceed(c) })
	}
	defer l.freeKey(c)
	l.remove(c)
	if c.successor == nil || !errors.Is(c.cause, ErrTimeout) {
		return nil
	}
	return l.backlog.with(c.key, func() error { return l.postponeSuccessors(c) })
}

// postponeSuccessors begins a backlog after a record whose only call has timed out. The later records of its key would
// otherwise fill the queue while they time out one by one.
func (l *laterCalls) postponeSuccessors(c *call) error {
	_, _, at := c.successor.record.(item).parts()
	if err := l.beginBacklog(c, c.successor); err != nil {
		return err
	}
	l.backlog.setTimer(at.arrived) // The first call has been due since then, so a scheduled run waits for it.
	return l.backlog.noteFailure(c.key, 0, c.cause)
}

// postpone sets the timer for the next call of a record. A new record begins a backlog.
func (l *laterCalls) postpone(c *call) error {
	if c.waiting == nil {
		if err := l.beginBacklog(c, c); err != nil {
			return err
		}
	}
	_, _, at := c.record.(item).parts()
	l.backlog.setTimer(l.nextCall(c.outcome.Attempts, at.arrived))
	return l.backlog.noteFailure(c.key, c.outcome.Attempts, c.cause)
}

// beginBacklog stores the admitted records of a key, from first on. failed is the call that keeps the key until it has
// returned.
func (l *laterCalls) beginBacklog(failed, first *call) error {
	for c := first; c != nil; c = c.successor {
		if err := l.store(c); err != nil {
			return err
		}
	}
	failed.successor, l.keys.last[failed.key] = nil, failed
	return nil
}

// nextCall returns the time of the timer for a record whose call fails now.
func (l *laterCalls) nextCall(attempts int, arrived int64) int64 {
	now := l.now()
	return max(min(now+l.delayAfter(attempts), l.expiry(arrived)), now)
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
	following := &waitingRecord{position: at, due: c.waiting.due}
	if c.waiting.skipped {
		// The turn continues. Otherwise a key might never get the call that shows that its service has recovered.
		last, err := l.backlog.resetAttempts()
		if err != nil {
			return err
		}
		following.slot = c.waiting.slot
		return l.callOrSkip(l.take(c.key, next, following), last)
	}
	answered := c.outcome.Err == nil || c.permanent
	switch {
	case answered && len(l.ready) < l.config.Limit:
		l.ready.push(l.take(c.key, next, following))
	case l.context.ScheduledRun: // The run waits only for the timers that were due at the end of its input.
		l.backlog.setTimer(c.waiting.due)
	default:
		l.backlog.setTimer(l.now())
	}
	if answered {
		return l.backlog.noteAnswer()
	}
	return l.backlog.noteFailure(c.key, 0, c.cause)
}

// applyOptions advances the timer of a restored key, if the present time and delays would have set an earlier one. The
// time of the last call is not stored, so the delay begins now. since is the arrival of the key's first record.
func (l *laterCalls) applyOptions(key Key, since int64) error {
	at, err := l.backlog.storedTimer(key)
	// The first delay is the shortest, so this saves reading the attempts.
	if err != nil || at <= l.nextCall(1, since) {
		return err
	}
	last, err := l.backlog.storedFailure(key)
	latest := l.nextCall(int(last.Attempts), since)
	if err != nil || at <= latest {
		return err
	}
	return l.backlog.with(key, func() error {
		l.backlog.setTimer(latest)
		return nil
	})
}

// hasCallsDue reports whether a call that follows from a timer up to a time has no outcome yet.
func (l *laterCalls) hasCallsDue(wall int64) bool {
	for _, c := range l.keys.last {
		if c.waiting != nil && c.waiting.due <= wall && !c.handled {
			return true
		}
	}
	return l.slots.HasQueuedBy(wall)
}
