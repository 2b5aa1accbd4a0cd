package async

import (
	"container/list"
	"context"
	"math"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/async/retryslots"
)

// abandonAfter is how long after its timeout a call may take to return. The queue then resolves
// the record without it.
const abandonAfter = 100 * time.Millisecond

// Config holds the options of an operator. All subtasks share it.
type Config struct {
	// Limit is the largest number of calls in flight, at least 1.
	Limit     int
	Unordered bool
	// Keyed allows only one call per key in flight.
	Keyed bool
	// Timeout is positive and covers all attempts for a record, starting with the first.
	Timeout time.Duration
	// Attempts is at least 1. The wait between two attempts doubles from Delay up to MaxDelay.
	Attempts        int
	Delay, MaxDelay time.Duration
	// Retryable selects the errors to retry. If it is nil, all errors are retried.
	Retryable func(error) bool
	// Later is nil unless records wait for their retries in keyed state. It needs Keyed and Unordered, and one attempt.
	Later *Later
}

// Output takes the outcomes of a queue, on the stage's goroutine.
type Output interface {
	// Deliver passes on the result or the failure of a record.
	Deliver(r Record, o Outcome)
	// CheckFailure is called as soon as a record has failed. An error fails the subtask.
	CheckFailure(r Record, o Outcome) error
	// Describe adds a record to the error of its call.
	Describe(r Record, err error) error
}

// Queue holds the records of one subtask and implements stage.Asynchronous.
type Queue struct {
	config  Config
	out     Output
	ctx     context.Context
	cancel  context.CancelFunc
	wake    func()
	stepped bool
	clock   scheduler
	monitor *monitor

	// calls are in input order. next is the first that has not been admitted, and admitted is the
	// number of calls before next. An admitted call has started, or waits in keys.
	calls    list.List
	next     *list.Element
	admitted int
	keys     keyOrder
	// later is nil without Config.Later.
	later *laterCalls
	// running are the started calls without a known outcome, in the order of their timeouts.
	running list.List
	// busy is the number of occupied slots. abandoned of them belong to resolved records.
	busy, abandoned int
	// lastAbandoned is nil while abandoned is 0.
	lastAbandoned *call
	// segments has at least one element. Only the last segment has no fence.
	segments []*segment
	// fenced is the newest fence, and finite the newest before the final watermark.
	fenced, finite, released int64
	// releasedSplits is the next result of ReleasedSplits.
	releasedSplits []stage.SplitChange

	goroutines sync.WaitGroup
	mu         sync.Mutex
	// reports is guarded by mu. spare is the slice that replaces it.
	reports, spare []ended
}

// segment is the records between two fences.
type segment struct {
	// size is the number of records that have not been emitted.
	size int
	// finished are the records that can be emitted. It is empty if the results are ordered.
	finished []*call
	fence    int64
	// splits are the changes that follow the records.
	splits []stage.SplitChange
}

// NewQueue returns an empty queue. Close must follow.
func NewQueue(c *stage.Context, config Config, out Output) *Queue {
	q := &Queue{
		config: config, out: out, wake: c.Wake, stepped: c.Stepped, segments: []*segment{{}},
		fenced: math.MinInt64, finite: math.MinInt64, released: math.MinInt64, keys: keyOrder{last: map[Key]*call{}},
	}
	q.ctx, q.cancel = context.WithCancel(c.Context)
	if c.Stepped {
		q.clock = newVirtualTime(c.Now)
	} else {
		q.clock = realTime{time.Now(), make(chan func())}
	}
	q.monitor = newMonitor(q.ctx, c, q.clock.now)
	return q
}

// Add appends a record, also if the queue is not ready. key is ignored without Config.Keyed.
func (q *Queue) Add(r Record, key Key) {
	c := &call{record: r, key: key, segment: q.segments[len(q.segments)-1]}
	c.segment.size++
	c.queued = q.calls.PushBack(c)
	if q.next == nil {
		q.next = c.queued
	}
}

// Records returns the records that have not been emitted, in input order.
func (q *Queue) Records() []Record {
	records := make([]Record, 0, q.calls.Len())
	for e := q.calls.Front(); e != nil; e = e.Next() {
		records = append(records, e.Value.(*call).record)
	}
	return records
}

// Ready implements stage.Asynchronous. A stepped host has no back-pressure.
func (q *Queue) Ready() bool { return q.next == nil || q.stepped }

// Fence implements stage.Asynchronous.
func (q *Queue) Fence(wm int64) {
	if wm <= q.fenced {
		return
	}
	q.fenced = wm
	if wm < math.MaxInt64 {
		q.finite = wm
	}
	q.endSegment()
}

// QueueSplits implements stage.Asynchronous.
func (q *Queue) QueueSplits(changes []stage.SplitChange) {
	s := q.endSegment()
	s.splits = append(s.splits, changes...)
}

// endSegment puts the newest fence after the records so far, and returns the segment that ends there.
func (q *Queue) endSegment() *segment {
	if last := len(q.segments) - 1; last == 0 || q.segments[last].size > 0 {
		q.segments = append(q.segments, &segment{})
	}
	s := q.segments[len(q.segments)-2]
	s.fence = q.fenced
	return s
}

// ReleasedSplits implements stage.Asynchronous.
func (q *Queue) ReleasedSplits() (changes []stage.SplitChange) {
	changes, q.releasedSplits = q.releasedSplits, nil
	return changes
}

// Released implements stage.Asynchronous.
func (q *Queue) Released() (wm int64, empty bool) {
	return q.released, q.calls.Len() == 0 && len(q.segments) == 1
}

// StoredWatermark returns the input's watermark for a snapshot, or nil if there is none. held is
// true if it has not been released. The final watermark is never stored.
func (q *Queue) StoredWatermark() (wm *int64, held bool) {
	if q.finite == math.MinInt64 {
		return nil, false
	}
	return new(q.finite), q.finite > q.released
}

// Due implements stage.Asynchronous.
func (q *Queue) Due() (d time.Duration, ok bool) {
	at, ok := q.clock.next()
	if e := q.running.Front(); e != nil {
		if c := e.Value.(*call); !ok || c.abandonAt() < at {
			at, ok = c.abandonAt(), true
		}
	}
	return max(at-q.clock.now(), 0), ok
}

// Emit implements stage.Asynchronous. It also collects outcomes and starts calls.
func (q *Queue) Emit(limit int) (n int, err error) {
	if err := q.clock.resume(); err != nil {
		return 0, err
	}
	for {
		reports := q.takeReports()
		if q.closing() { // The reports may lack an outcome. The stage returns the cause.
			return n, nil
		}
		if err := q.collect(reports); err != nil {
			return n, err
		}
		// Calls start before results are emitted, because a chained operator may take long.
		started, err := q.start()
		if err != nil {
			return n, err
		}
		emitted, err := q.emit(limit - n)
		if err != nil {
			return n, err
		}
		n += emitted
		if q.release() || n == limit || started+emitted == 0 {
			q.monitor.awaits(q.oldestAwaited())
			return n, nil
		}
	}
}

// oldestAwaited returns a call that has been abandoned, or else the oldest call that can hold up the input, or nil.
func (q *Queue) oldestAwaited() *call {
	if q.lastAbandoned != nil {
		return q.lastAbandoned
	}
	for e := q.running.Front(); e != nil; e = e.Next() {
		c := e.Value.(*call)
		// A retry from state holds up the input only through its slot.
		isRetry := c.waiting != nil && c.waiting.slot != retryslots.Any
		if !isRetry || q.busy == q.config.Limit {
			return c
		}
	}
	return nil
}

// closing reports whether the subtask is ending.
func (q *Queue) closing() bool { return q.ctx.Err() != nil }

// nextToStart returns a call for a free slot, or nil.
func (q *Queue) nextToStart() (*call, error) {
	if q.later != nil {
		return q.later.nextToStart()
	}
	if c := q.keys.ready.pop(); c != nil {
		return c, nil
	}
	for c := q.admitNext(); c != nil; c = q.admitNext() {
		if !q.config.Keyed || q.keys.admit(c) {
			return c, nil
		}
	}
	return nil, nil
}

// admitNext returns the next record of the input, or nil. Records that wait for their key, and results that
// wait for an earlier record or for a fence, occupy no slot, but twice the limit bounds them together
// with the calls.
func (q *Queue) admitNext() *call {
	if q.next == nil || q.admitted/2 >= q.config.Limit {
		return nil
	}
	c := q.next.Value.(*call)
	q.next = q.next.Next()
	q.admitted++
	return c
}

// remove takes an admitted record out of the queue.
func (q *Queue) remove(c *call) {
	q.calls.Remove(c.queued)
	c.segment.size--
	q.admitted--
}

// start fills the free slots.
func (q *Queue) start() (n int, err error) {
	for ; q.busy < q.config.Limit; n++ {
		c, err := q.nextToStart()
		if c == nil || err != nil {
			return n, err
		}
		q.busy++
		c.running = q.running.PushBack(c)
		c.started = q.clock.now()
		c.deadline = later(c.started, q.config.Timeout)
		if err := q.clock.start(q.ctx, &q.goroutines, q.config.Timeout, func(ctx context.Context) { q.run(ctx, c) }); err != nil {
			return n, err
		}
	}
	return n, nil
}

// report is the last action of run.
func (q *Queue) report(e ended) {
	q.mu.Lock()
	q.reports = append(q.reports, e)
	q.mu.Unlock()
	q.wake()
}

// takeReports frees the slots of the calls that have ended, and returns their reports, which
// are valid until the next call.
func (q *Queue) takeReports() []ended {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.reports, q.spare = q.spare[:0], q.reports
	q.busy -= len(q.spare)
	return q.spare
}

// collect handles the calls that have ended, and the calls that ignore their timeout.
func (q *Queue) collect(reports []ended) error {
	defer clear(reports)
	for _, e := range reports {
		if q.later != nil {
			q.later.returned(e.call)
		} else {
			q.keys.returned(e.call)
		}
		switch {
		case e.crash != nil:
			return q.out.Describe(e.call.record, e.crash)
		case e.call.finished:
			q.abandoned--
			if q.abandoned == 0 {
				q.lastAbandoned = nil
			}
			q.monitor.abandoned(q.abandoned, false)
		default:
			if err := q.finish(e.call); err != nil {
				return err
			}
		}
	}
	return q.abandon()
}

// abandon resolves the records whose calls have not returned in time.
func (q *Queue) abandon() error {
	now := q.clock.now()
	for e := q.running.Front(); e != nil; {
		c := e.Value.(*call)
		if c.abandonAt() > now {
			break
		}
		e = e.Next()
		if !c.resolve(q.timeoutError(nil), false) {
			continue // Its report is about to arrive.
		}
		q.abandoned++
		q.lastAbandoned = c
		q.monitor.abandoned(q.abandoned, true)
		if err := q.finish(c); err != nil {
			return err
		}
	}
	return nil
}

// finish makes a resolved record available to emit.
func (q *Queue) finish(c *call) error {
	c.finished = true
	q.running.Remove(c.running)
	if q.later != nil {
		q.later.finish(c)
	} else if q.config.Unordered {
		c.segment.finished = append(c.segment.finished, c)
	}
	return q.checkOutcome(c)
}

// checkOutcome counts a failure, and returns an error if it fails the subtask.
func (q *Queue) checkOutcome(c *call) error {
	if c.outcome.Err == nil || c.postponed {
		return nil
	}
	q.monitor.failed(c.outcome.Err)
	return q.out.CheckFailure(c.record, c.outcome)
}

// emit emits at most limit records of the first segment.
func (q *Queue) emit(limit int) (n int, err error) {
	if q.later != nil {
		return q.later.emit(limit)
	}
	for s := q.segments[0]; n < limit && s.size > 0; n++ {
		c := q.calls.Front().Value.(*call)
		if len(s.finished) > 0 {
			c, s.finished[0] = s.finished[0], nil
			s.finished = s.finished[1:]
		} else if !c.finished {
			break
		}
		q.remove(c)
		q.out.Deliver(c.record, c.outcome)
	}
	if q.calls.Len() == 0 {
		q.monitor.retry.Succeeded() // Nothing is being retried.
	}
	return n, nil
}

// release passes the first fence if no record precedes it, and reports whether it did.
func (q *Queue) release() bool {
	s := q.segments[0]
	if s.size > 0 || len(q.segments) == 1 {
		return false
	}
	q.released, q.segments[0] = s.fence, nil
	q.releasedSplits = append(q.releasedSplits, s.splits...)
	q.segments = q.segments[1:]
	return true
}

// Close cancels the calls and waits until they have returned. It logs a wait that takes long. Call
// it once.
func (q *Queue) Close() {
	q.cancel()
	q.clock.stop()
	q.monitor.await(&q.goroutines, func() int {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.busy - len(q.reports)
	})
	q.monitor.flush()
}

// later returns t+d, or the largest time if that overflows. d is not negative.
func later(t, d time.Duration) time.Duration {
	if t+d < t {
		return math.MaxInt64
	}
	return t + d
}
