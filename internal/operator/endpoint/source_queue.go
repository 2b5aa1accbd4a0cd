package endpoint

import (
	"errors"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/watermark"
)

// sourceQueue is the engine's side of a jobcontext.Queue. All its times are those of the pollClock.
type sourceQueue struct {
	// reader is nil for all other sources.
	reader jobcontext.Queue
	// redelivery is nil unless event time waits for the messages of an earlier run.
	redelivery *redeliveryWait
	// stop is nil until a stop waits for the reader's records.
	stop *stopWait
}

// declareQueue implements jobcontext.Values.DeclareQueue.
func (o *sourceOp) declareQueue(q jobcontext.Queue) error {
	o.queue.reader = q
	c := o.Context
	holdsOwnTime := o.strategy.Generates() && c.FeedsEventTime
	holdsAssigner := o.announce != nil && c.AssignerFeedsEventTime
	switch delay, ok := q.RedeliveryDelay(); {
	case !holdsOwnTime && !c.AssignerFeedsEventTime:
	case !ok:
		return connector.Fatal(errors.New("the messages that the queue repeats after a restart would be late, and be dropped from windows and joins: " +
			"pass funcsource.RedeliveryDelay with the queue's visibility timeout, or with 0 if the queue repeats them before all newer messages"))
	case delay > 0 && !holdsOwnTime && !holdsAssigner:
		return connector.Fatal(errors.New("stream.AssignEventTime cannot wait for the messages that the queue repeats after a restart, " +
			"because a shuffle precedes it: call it before KeyBy, Rebalance or a change of the parallelism"))
	case delay > 0 && c.Restarted:
		limit := o.shared.emitted
		for _, t := range o.restored.claimed { // A queue has one split.
			limit = max(limit, t.Watermark)
		}
		o.queue.redelivery = &redeliveryWait{limit: limit, delay: delay, ticked: o.clock.now() + delay}
		c.Logger.Info("event time waits until the queue has repeated the messages of the previous run and the job has read them", "delay", delay)
	}
	return nil
}

// redeliveryWait keeps event time at the restored watermark, which none of the unacknowledged messages has advanced.
//
// After the delay the queue offers them all again, but among newer messages, and the job needs time to read them. The
// wait therefore continues until the source has been read for redeliveryQuiet without a record that needs it. While the
// reader has a backlog, a repeated message may be behind that backlog, for up to the delay again.
type redeliveryWait struct {
	// limit is the highest watermark that the subtask passes on or stores.
	limit int64
	delay time.Duration
	// ticked is the end of the delay, or the last tick after it.
	ticked time.Duration
	// read is how long the source has been read since the delay, and quiet how long since such a record. caughtUp
	// is the part of quiet without a backlog.
	read, quiet, caughtUp time.Duration
}

const redeliveryQuiet = 2 * time.Second

// observe takes the times of a batch. unlimited is the watermark that the subtask would have without the wait.
func (w *redeliveryWait) observe(times []int64, unlimited int64) {
	if slices.ContainsFunc(times, func(t int64) bool { return t > w.limit && t <= unlimited }) {
		w.quiet, w.caughtUp = 0, 0
	}
}

// tick reports whether the wait is over. reading is false if the source has been held back since the last tick.
func (w *redeliveryWait) tick(now time.Duration, reading, backlog bool) (over bool) {
	if now < w.ticked {
		return false
	}
	if reading {
		passed := min(now-w.ticked, redeliveryQuiet/4) // A longer gap is back-pressure or a paused process.
		w.read, w.quiet = w.read+passed, w.quiet+passed
		if !backlog {
			w.caughtUp += passed
		}
	}
	w.ticked = now
	// The backlog and the repeated messages each take less than the delay. Records that are still behind are simply late.
	return w.caughtUp >= redeliveryQuiet || w.quiet >= max(w.delay, redeliveryQuiet) || w.read >= max(2*w.delay, time.Minute)
}

// timeLimit returns the highest watermark that the subtask may pass on.
func (o *sourceOp) timeLimit(reading bool) int64 {
	q := &o.queue
	if q.redelivery == nil || q.redelivery.tick(o.clock.now(), reading, o.status == connector.More) {
		q.redelivery = nil
		return watermark.End
	}
	return q.redelivery.limit
}

// awaitsRedelivery reports whether the assigners after the source must hold their event time.
func (o *sourceOp) awaitsRedelivery() bool {
	return o.queue.redelivery != nil && o.timeLimit(!o.hold.held) != watermark.End
}

// A stop waits for the records of a queue until none has been read for stopStall, as behind an initial load, and at
// most for stopLimit.
const (
	stopStall = 5 * time.Second
	stopLimit = time.Minute
	// stopSample is the time of reading from which the pace counts as measured. It spans about 80 polls of 25 ms.
	stopSample = 2 * time.Second
)

// stopWait decides how long a stop waits for the records of a queue.
type stopWait struct {
	began, deadline time.Duration
	// records counts what the source has passed on since began, most recently at lastRead.
	records  int64
	lastRead time.Duration
	// longestPause does not count for the pace, because a sink that blocks once for 3 s may be fast afterwards.
	longestPause time.Duration
}

func (w *stopWait) noteRead(now time.Duration, records int) {
	w.records += int64(records)
	w.longestPause = max(w.longestPause, now-w.lastRead)
	w.lastRead = now
}

// canFinish reports whether the unread records may still be read in time. With 100 records in the first 2 s, another
// 2,000 need 40 s and can finish, but 4,000 cannot.
func (w *stopWait) canFinish(now time.Duration, unread int64) bool {
	if now-w.lastRead >= stopStall || now >= w.deadline {
		return false
	}
	measured := w.lastRead - w.began - w.longestPause
	if measured < stopSample {
		return true
	}
	perSecond := float64(w.records) / measured.Seconds()
	return float64(unread) <= perSecond*(w.deadline-w.lastRead).Seconds()
}

// PrepareStop implements stage.Source.
func (o *sourceOp) PrepareStop() (ready bool) {
	q, now := &o.queue, o.clock.now()
	if q.reader == nil {
		return true
	}
	unread := q.reader.StopReceiving()
	if unread == 0 {
		return true
	}
	if q.stop == nil {
		limit := min(stopLimit, o.Context.Config().CheckpointTimeout/2)
		q.stop = &stopWait{began: now, lastRead: now, deadline: now + limit}
	}
	if q.stop.canFinish(now, unread) {
		return false
	}
	q.reader = nil
	o.Context.Logger.Warn("the job stops before it has read all records that the source has accepted, so the queue will deliver them again",
		"waited", (now - q.stop.began).Round(time.Second), "read", q.stop.records, "unread", unread)
	return true
}
