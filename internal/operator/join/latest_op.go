package join

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// latestOp is the operator of the latest joins. A key has either a value or waiting records. The
// time of a waiting record is that of its arrival, and its note is its event time.
//
// A key has timers only while records wait: a processing-time timer for the end of the first
// record's wait, and an event timer at the final watermark. That timer releases the records at the
// end of the input, while the windows downstream are still open. The kit therefore gets the final
// watermark only when the inputs have ended; see stage.EndAware.
type latestOp struct {
	operator.Keyed
	spec     *latestSpec
	emitPair emitFunc
	waiting  *timeline.Records
	latest   operator.Value
	// value holds the value that is being joined.
	value   erased.Ref
	results latestResults
	// unmatched reports the records that give no result.
	unmatched *stage.Tally
	pairs     operator.Pairs
	// now is the processing time of the current batch of the first input.
	now int64
	end latestEnd
}

// longestSearch is the wait of a minute, after which a join without any pair has had the time to find one. Records may
// wait forever, which would hide wrong keys forever.
const longestSearch lookupSpan = 60_000

// latestEnd is the progress of a latest join towards the end of its input.
type latestEnd struct {
	// ended is true once both inputs have ended, and passed once an advance to the final watermark is
	// complete. logged is true once the operator has logged that it holds that watermark back.
	ended, passed, logged bool
	// waitingKeys is the number of keys with waiting records, if counted is true. After a restore they
	// are counted only on demand, because that reads all keys.
	waitingKeys int
	counted     bool
}

// holds reports whether records wait, and logs that once.
func (e *latestEnd) holds(c *stage.Context) bool {
	if e.waitingKeys > 0 && !e.logged {
		e.logged = true
		c.Logger.Info("records wait for a value from a stream without event time; the last windows after the join stay open "+
			"until no record waits, which stream.WaitForValue bounds", "keys", e.waitingKeys)
	}
	return e.waitingKeys > 0
}

// latestResults assigns the times of results.
type latestResults struct {
	// sent is at least the last watermark before the final one that the operator has passed on.
	sent   int64
	raised *atomic.Int64
}

func newLatestResults(c *stage.Context, watermark int64) latestResults {
	return latestResults{sent: watermark, raised: c.Metrics.Counter("resultTimesRaised")}
}

// time returns the event time of the result for a record at ts, which the join must not make late.
func (r *latestResults) time(ts int64) int64 {
	if ts > r.sent || ts == connector.NoTimestamp || r.sent >= math.MaxInt64-1 {
		return ts
	}
	r.raised.Add(1)
	return r.sent + 1
}

func (o *latestOp) DeclareStates(r *state.Registry) (operator.States, error) {
	s := o.spec
	state.EventTimers(r)
	state.ProcessingTimers(r)
	waiting := timeline.Config{Name: "waiting", Detail: fmt.Sprintf("(wait %v)", s.wait), Note: timeline.Number, NoteName: "EventTime"}
	o.waiting, o.latest = timeline.Declare(&o.Cursor, waiting, s.types[0].In(r)), s.declareValue(r)
	o.value, o.emitPair = s.types[1].NewPadded(), s.bind(&o.Keyed)
	records := o.Loop(o.addRecord)
	o.In[0].Receive = func(rows *stage.Rows) error {
		o.now = o.Context.Now()
		return records(rows)
	}
	o.In[1].Receive, o.OnTimer = o.Loop(o.addValue), o.onTimer
	o.Windowed = true // This restores the watermark, as the windows downstream do.
	return operator.RegistryStates(r), nil
}

func (o *latestOp) Open(c *stage.Context) error {
	err := o.Keyed.Open(c)
	o.results, o.end.counted = newLatestResults(c, o.Watermark), c.Restore == nil
	o.unmatched = o.DeferredTally(health.NoValue).Exported()
	o.CountLookups(&o.pairs, time.Duration(min(o.spec.wait, longestSearch))*time.Millisecond)
	if _, changed := o.ChangedDetail("waiting"); err != nil || !changed {
		return err
	}
	return o.EachKey(func(erased.Ref) error { // The wait has changed.
		o.scheduleWaiting()
		return nil
	})
}

// HoldsFinalWatermark implements stage.EndAware.
func (o *latestOp) HoldsFinalWatermark() (bool, error) {
	switch {
	case o.spec.untimed == declare.NoSource || o.Context.Batch:
		return true, nil // The end of the inputs follows.
	case o.spec.untimed == declare.AllSources:
		return false, nil // The results take no part in event time either.
	case !o.end.counted:
		o.end.waitingKeys, o.end.counted = 0, true
		err := o.EachKey(func(erased.Ref) error {
			o.end.waitingKeys += min(o.waiting.Len(), 1)
			return nil
		})
		if err != nil {
			return false, o.Fail(err)
		}
	}
	return o.end.holds(o.Context), nil
}

// InputsEnded implements stage.EndAware.
func (o *latestOp) InputsEnded() { o.end.ended = true }

// Announce implements stage.Interruptible.
func (o *latestOp) Announce(wm int64) {
	if wm < math.MaxInt64 || o.end.ended {
		o.Keyed.Announce(wm)
	}
}

// Advance implements stage.Operator.
func (o *latestOp) Advance(wm int64, budget int) (more bool, err error) {
	if wm < math.MaxInt64 || o.end.ended {
		more, err = o.Keyed.Advance(wm, budget)
	}
	if wm == math.MaxInt64 {
		o.end.passed = o.end.passed || !more
	} else if !more {
		o.results.sent = max(o.results.sent, wm)
	}
	return more, err
}

// Snapshot implements stage.Operator.
func (o *latestOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	part, err := o.Keyed.Snapshot(b)
	operator.StoreSentWatermark(&part, o.results.sent, o.end.passed)
	return part, err
}

func (o *latestOp) addRecord(rows *stage.Rows, i int) error {
	a, ts := rows.Val(i), rows.Times[i]
	switch found, err := o.latest.Lookup(o.value); {
	case err != nil:
		return err
	case found:
		return o.emit(a, o.value, ts, o.spec.followsSecond)
	case o.spec.wait == 0:
		return o.emit(a, erased.Ref{}, ts, o.spec.followsSecond)
	}
	if err := o.waiting.Add(o.now, ts, a); err != nil {
		return err
	}
	if o.waiting.Len() == 1 {
		o.end.waitingKeys++
	}
	o.Schedule(entry.EventTime, math.MaxInt64)
	o.scheduleWaiting()
	return nil
}

func (o *latestOp) addValue(rows *stage.Rows, i int) error {
	b := rows.Val(i)
	if o.spec.isDeletion != nil && o.spec.isDeletion(b) {
		return o.latest.Clear()
	}
	if err := o.latest.Set(b); err != nil || o.waiting.Len() == 0 {
		return err
	}
	return o.release(math.MaxInt64, true)
}

// emit emits the result for a record. b is nil if there is no value. overtaken is true if the watermark may have passed
// the record because of the join. Any other record keeps its time, so a late one stays in its window.
func (o *latestOp) emit(a, b erased.Ref, ts int64, overtaken bool) error {
	switch {
	case !b.IsNil():
		o.pairs.Found++
	case o.spec.outer[0]:
		o.pairs.Alone++
	default:
		o.unmatched.Defer(1, func() (string, string) {
			return operator.DescribeRecord(o.Context, o.CurrentKey(), ts), fmt.Sprintf("the second stream had no value for its key "+
				"(wait: %v); wait longer with stream.WaitForValue, or keep such records with stream.LeftLatestJoin",
				o.spec.wait)
		})
		return nil
	}
	if overtaken {
		return o.emitPair(a, b, 0, ts, o.results.time(ts))
	}
	return o.emitPair(a, b, 0, ts, ts)
}

// release ends the wait of the records that arrived up to and including a time. If hasValue is true,
// each is joined with a copy of its own of the value that has just been stored.
func (o *latestOp) release(through int64, hasValue bool) error {
	line := o.waiting
	waited := min(line.Len(), 1)
	for it := line.First(); it != nil && it.Time <= through; it = line.Next() {
		a, err := o.waiting.Get(it)
		var b erased.Ref
		if hasValue && err == nil {
			b = o.value
			_, err = o.latest.Lookup(b) // The clock of the TTL does not move during a record.
		}
		if err == nil {
			err = o.emit(a, b, it.Note, true)
		}
		if err != nil {
			return err
		}
	}
	line.RemoveThrough(through)
	if line.Len() > 0 {
		o.scheduleWaiting()
		return nil
	}
	o.end.waitingKeys -= waited
	for _, domain := range [...]entry.Domain{entry.EventTime, entry.ProcessingTime} {
		if at, set := o.NextTimer(domain); set {
			o.Cursor.Timers.Delete(domain, at)
		}
	}
	return nil
}

// scheduleWaiting sets the timer for the end of the first record's wait.
func (o *latestOp) scheduleWaiting() {
	if it := o.waiting.First(); it != nil {
		if at, ok := o.spec.wait.after(it.Time); ok {
			o.Schedule(entry.ProcessingTime, at)
		}
	}
}

func (o *latestOp) onTimer(_ erased.Ref, domain entry.Domain, at int64) error {
	if domain == entry.ProcessingTime {
		at = operator.Shift(at, -int64(o.spec.wait))
	}
	if err := o.release(at, false); err != nil {
		return o.FailKey(err)
	}
	return nil
}
