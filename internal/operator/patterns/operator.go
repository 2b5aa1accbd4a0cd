package patterns

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// matchOp is the operator of Match. A key has at most one timer: at its earliest waiting record or
// deadline, or else at the end of the input if it holds matches. Each millisecond is handled
// separately, so the results do not depend on the steps in which the watermark advances. Most records
// wait in a queue instead, and need no timer; see ordering.
type matchOp struct {
	recordContext
	matchState
	ordering
	spec    *spec
	matcher *matcher.Matcher
	typed   records
	late    operator.Late
	// expired counts the partial matches that time out.
	expired *stage.Tally
	// timedOut and shed are nil without their options.
	timedOut, shed *stage.Emitter

	// While isAccepting is true, the matcher works on the current record, whose id is accepting. encoded is the
	// encoding in which it has waited, or nil. If keepsEncoding is true, a captured record is a copy of that encoding.
	accepting                  matcher.RecordID
	encoded                    []byte
	isAccepting, keepsEncoding bool
	// rejected is true once a condition has failed on the current record. All further conditions are then false.
	rejected bool
	// sent is the last watermark before the final one that the operator has passed on.
	sent int64
	// passedFinal is true once the advance to the final watermark is complete.
	passedFinal bool
}

const (
	waitingState = "waiting records"
	matchedState = "matched until"
)

func (o *matchOp) DeclareStates(r *state.Registry) (operator.States, error) {
	o.declare(r, o.spec)
	o.waiting = timeline.Declare(&o.Cursor, timeline.Config{Name: waitingState, Waits: true}, o.spec.stored.In(r))
	o.failure = &o.firstError
	o.readRecord = o.readCaptured
	o.typed = o.spec.newRecords(&o.recordContext)
	o.declareCaptured(r, o.spec)
	// A restore can give the two states different formats, and a condition may change a mutable record.
	o.keepsEncoding = o.waiting.Immutable && entry.SameFormat(o.waiting.Field().Format, o.captured.Field().Format)
	o.declareLarge(r)
	o.In[0].Receive = o.Loop(o.add)
	o.OnTimer = o.onTimer
	o.Windowed = true
	return operator.RegistryStates(r), nil
}

func (o *matchOp) Open(c *stage.Context) error {
	s := o.spec
	o.steps = s.program.Steps
	o.timedOut = o.Sides[s.timeoutTag]
	o.shed = o.Sides[s.shedTag]
	o.matcher = matcher.NewMatcher(s.program, o, o.timedOut.Connected())
	o.matcher.Limit = s.limit
	err := o.Keyed.Open(c)
	o.late = o.NewLate(s.lateTag, "the records up to %s had been matched", "stream.LateTo")
	o.expired = o.DeferredTally(health.TimedOut)
	o.sent, o.horizon = o.Watermark, math.MaxInt64
	if err == nil {
		err = o.openQueue()
	}
	if _, changed := o.ChangedDetail(partialMatchesState); err != nil || !changed {
		return err
	}
	return o.EachKey(func(erased.Ref) error { return o.adoptLimits() })
}

// adoptLimits applies changed time limits to the restored partial matches of the current key.
func (o *matchOp) adoptLimits() error {
	m := o.matcher
	o.load(&m.Progress)
	if m.AdoptLimits() {
		o.storeProgress(&m.Progress, o.matchedUntil())
	}
	o.check(o.bundle.Close())
	if at, ok := m.Deadline(); ok {
		// A deadline that has passed must not give a late result.
		o.Schedule(entry.EventTime, max(at, operator.Shift(max(o.Watermark, o.matchedUntil()), 1)))
	}
	return o.err
}

// add lets a record wait for the watermark in the timeline of its key.
func (o *matchOp) add(rows *stage.Rows, i int) error {
	at := rows.Times[i]
	if at == connector.NoTimestamp {
		return errNoTime
	}
	if closed := max(o.Watermark, o.matchedUntil()); at <= closed {
		o.late.Add(rows.Val(i), at, closed)
		return nil
	}
	o.check(o.waiting.Add(at, 0, rows.Val(i)))
	if o.err == nil {
		o.Schedule(entry.EventTime, at)
		o.newestStored = max(o.newestStored, at)
	}
	return o.err
}

var errNoTime = fmt.Errorf("%w: a pattern cannot order a record that has no event time %s", window.ErrNoTimestamp, operator.NoTimestampRemedy)

// Advance implements stage.Operator.
func (o *matchOp) Advance(wm int64, budget int) (more bool, err error) {
	if wm < math.MaxInt64 {
		o.sent = max(o.sent, wm)
	}
	o.Announce(wm)
	if err := o.FitMemory(); err != nil {
		return true, err
	}
	if o.IsByTime() {
		budget, more, err = o.matchQueue(wm, budget)
	}
	if !more {
		more, err = o.Keyed.Advance(wm, budget)
	}
	o.passedFinal = wm == math.MaxInt64 && !more
	return more, err
}

// Snapshot implements stage.Operator.
func (o *matchOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	part, err := o.Keyed.Snapshot(b)
	operator.StoreSentWatermark(&part, o.sent, o.passedFinal)
	if o.IsByTime() { // The queue may be in use again from this barrier on.
		o.PrefetchOnly(nil)
	}
	return part, err
}

// matchesAhead bounds the later times that one timer handles, so that barriers can pass between timers.
const matchesAhead = 16

// onTimer handles the timer's time and sets the key's next timer. While the key's state is loaded, it also
// handles the next times that are due, unless they can have a result. Such a time waits for its own timer,
// so that the results of all keys are emitted in time order.
func (o *matchOp) onTimer(_ erased.Ref, _ entry.Domain, at int64) error {
	m, waiting := o.matcher, o.waiting.Timeline
	o.load(&m.Progress)
	for n := 0; o.err == nil; n++ {
		o.matchAt(at)
		next, ok := nextMatchTimer(m, waiting)
		if !ok {
			break
		}
		if n == matchesAhead || next > min(o.sent, o.horizon) || o.shed.Connected() || m.CanEmit(next) || hasTie(waiting) {
			o.SetTimer(entry.EventTime, next)
			break
		}
		at = next
	}
	o.store(&m.Progress, at)
	if o.err != nil {
		return o.FailKey(o.err)
	}
	return nil
}

// matchAt ends the partial matches whose deadline has come, and matches the stored records of a time.
func (o *matchOp) matchAt(at int64) {
	o.expire(at)
	if o.spec.program.Compare != nil && hasTie(o.waiting.Timeline) {
		o.matchSorted(at)
	} else {
		o.matchAsArrived(at)
	}
	if at == math.MaxInt64 { // No record follows, so no partial match can discard the held matches.
		o.expired.Defer(o.matcher.Expire(at), nil)
		o.resultTime = o.sent + 1
		o.matcher.Finish()
	}
}

// expire begins the work of the current key at a time.
func (o *matchOp) expire(at int64) {
	o.resultTime, o.Context.Current.Timer = at, at
	o.expired.Defer(o.matcher.Expire(at), nil)
}

// setCurrent chooses the record that conditions see and failures name.
func (o *matchOp) setCurrent(v erased.Ref, at int64) {
	o.current, o.rejected = v, false
	o.Context.Current.Stored = stage.Stored{Value: o.spec.stored.Pointer(v), EventTime: at}
}

// accept matches the next record of the current key. encoded is its encoding in o.waiting, or nil.
func (o *matchOp) accept(v erased.Ref, encoded []byte, id matcher.RecordID) {
	m := o.matcher
	o.setCurrent(v, id.Time)
	o.accepting, o.encoded, o.isAccepting = id, encoded, true
	m.Accept(id)
	o.encoded, o.isAccepting = nil, false
	o.Context.Current.Stored = stage.Stored{}
	if m.IsOverLimit() && o.err == nil {
		o.check(o.spec.overLimit(o.Context, m, o.CurrentKey(), id.Time, func(c matcher.Chain) { o.emitSide(o.shed, c) }))
	}
}

// nextMatchTimer returns the time of a key's timer, given its progress in m and its waiting records.
func nextMatchTimer(m *matcher.Matcher, waiting *timeline.Timeline) (at int64, ok bool) {
	if first := waiting.First(); first != nil {
		at, ok = first.Time, true
	}
	if deadline, has := m.Deadline(); has && (!ok || deadline < at) {
		return deadline, true
	}
	if _, held := m.Len(); !ok && held > 0 {
		return math.MaxInt64, true
	}
	return at, ok
}

// overLimit handles a key with too many partial matches. With ShedTo it sheds them to emit and reports
// that. Otherwise it returns an error.
func (s *spec) overLimit(c *stage.Context, m *matcher.Matcher, key any, at int64, emit func(matcher.Chain)) error {
	const remedy = "end partial matches sooner with Within, or raise stream.MaxPartialMatches (adding Until or a skip strategy needs a start with --fresh)"
	partial, held := m.Len()
	oldest, _ := m.Oldest()
	cause := fmt.Sprintf("%d partial matches and %d matches that wait for them exceed the limit of %d at %s; the oldest began at %s",
		partial, held, s.limit, humanize.EventTime(at), humanize.EventTime(oldest.Time))
	if s.shedTag == "" {
		return fmt.Errorf("%s: %s; with stream.ShedTo the job continues without the matches of such a key", cause, remedy)
	}
	c.Metrics.Counter("matchesShed").Add(int64(partial + held))
	c.Tally(health.Shed).Add(int64(m.Shed(emit)), func() (string, string) {
		return operator.DescribeRecord(c, key, at),
			fmt.Sprintf("%s; they were shed to the tag %q: %s", cause, s.shedTag, remedy)
	})
	return nil
}
