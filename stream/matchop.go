package stream

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/cep"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/window"
)

// matchOp is the operator of Match. A key has at most one timer: at its earliest waiting record or
// deadline, or else at the end of the input if it holds matches. Each millisecond is handled
// separately, so the results do not depend on the steps in which the watermark advances.
type matchOp[K comparable, T, Out any] struct {
	operator.Keyed[K]
	operator.Outputs[Out]
	matchHost[T]
	spec    *matchSpec
	emit    func(K, pattern.Match[T]) Out
	matcher *cep.Matcher
	// late, timedOut and shed are nil without a consumer. drops is nil unless late is.
	late           *stage.Emitter[T]
	timedOut, shed *stage.Emitter[pattern.Match[T]]
	drops          *health.Drops

	// key is that of the timer that fires, and resultTime is the earliest time of its results.
	key        K
	resultTime int64
	// match is the argument of emit. It is a field so that it is not allocated for each match.
	match pattern.Match[T]
	// sent is the last watermark before the final one that the operator has passed on.
	sent int64
	// passedFinal is true once the advance to the final watermark is complete.
	passedFinal bool
}

func (o *matchOp[K, T, Out]) Input() any { return o }

func (o *matchOp[K, T, Out]) Open(c *stage.Context) error {
	r := o.spec.registry.Bind(&o.Cursor)
	o.declare(r, &o.Cursor, o.spec)
	if err := r.Err(); err != nil {
		return err
	}
	o.context, o.steps = c, o.spec.program.Steps
	o.Main.CountInto(&c.Metrics.RecordsOut)
	if e, ok := o.Sides[o.spec.lateTag].(*stage.Emitter[T]); ok && e.Connected() {
		o.late = e
	} else {
		o.drops = health.DropsOf(c.Context, health.Late)
	}
	if e, ok := o.Sides[o.spec.timeouts.tag].(*stage.Emitter[pattern.Match[T]]); ok && e.Connected() {
		o.timedOut = e
	}
	if e, ok := o.Sides[o.spec.shed.tag].(*stage.Emitter[pattern.Match[T]]); ok && e.Connected() {
		o.shed = e
	}
	o.matcher = cep.NewMatcher(o.spec.program, o, o.timedOut != nil)
	err := o.OpenKeyed(c, operator.KeyedConfig[K]{States: operator.RegistryStates(r), OnTimer: o.onTimer, Windowed: true})
	o.sent = o.Watermark
	if _, changed := o.ChangedDetail(partialMatchesState); err != nil || !changed {
		return err
	}
	return o.EachKey(func(K) error { // Within has changed. A deadline that has passed must not give a late result.
		o.load(&o.matcher.Progress)
		if at, ok := o.matcher.Deadline(); ok {
			o.schedule(max(at, joinShift(max(o.Watermark, o.matchedUntil()), 1)))
		}
		return o.err
	})
}

// schedule moves the current key's timer to at, unless the timer is earlier.
func (o *matchOp[K, T, Out]) schedule(at int64) {
	next, set := o.NextTimer(entry.EventTime)
	if set && next <= at {
		return
	}
	if set {
		o.Cursor.Timers.Delete(entry.EventTime, next)
	}
	o.SetTimer(entry.EventTime, at)
}

// ReceiveKeyed implements stage.KeyedReceiver.
func (o *matchOp[K, T, Out]) ReceiveKeyed(b *stage.KeyedRows[K, T]) error {
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	for i, at := range b.Times[:len(b.Vals)] {
		o.Tick(i)
		o.Seek(i)
		if at == connector.NoTimestamp {
			return o.FailKey(errMatchNeedsTime)
		}
		if closed := max(o.Watermark, o.matchedUntil()); at <= closed {
			o.tooLate(b.Keys[i], b.Vals[i], at, closed)
			continue
		}
		if o.check(o.waiting.Add(at, 0, &b.Vals[i])); o.err != nil {
			return o.FailKey(o.err)
		}
		o.schedule(at)
	}
	o.EndBatch()
	return o.Main.Err()
}

var errMatchNeedsTime = fmt.Errorf("%w: a pattern cannot order a record that has no event time %s", window.ErrNoTimestamp, noTimestampRemedy)

func (o *matchOp[K, T, Out]) tooLate(key K, v T, at, closed int64) {
	o.Context.Metrics.Late.Add(1)
	if o.late != nil {
		o.late.Emit(v, at)
		return
	}
	if o.drops.NeedsExample() {
		describeLateForMatch(o.drops, key, at, closed)
	}
	o.drops.Add(1)
}

func describeLateForMatch(d *health.Drops, key any, at, closed int64) {
	d.SetExample(describeRecord(key, at), fmt.Sprintf("the records up to %s had been matched; "+
		"raise the bound of the watermark strategy, or keep such records with stream.LateTo and stream.SideOutput", humanize.EventTime(closed)))
}

// Advance implements stage.Operator.
func (o *matchOp[K, T, Out]) Advance(wm int64, budget int) (more bool, err error) {
	if wm < math.MaxInt64 {
		o.sent = max(o.sent, wm)
	}
	more, err = o.Keyed.Advance(wm, budget)
	o.passedFinal = wm == math.MaxInt64 && !more
	return more, err
}

// Snapshot implements stage.Operator.
func (o *matchOp[K, T, Out]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	part, err := o.Keyed.Snapshot(b)
	storeSentWatermark(&part, o.sent, o.passedFinal)
	return part, err
}

// matchesAhead bounds the later times that one timer handles, so that barriers can pass between timers.
const matchesAhead = 16

// onTimer handles the timer's time and sets the key's next timer. While the key's state is loaded, it also
// handles the next times that are due, unless they can have a result. Such a time waits for its own timer,
// so that the results of all keys are emitted in time order.
func (o *matchOp[K, T, Out]) onTimer(key K, _ entry.Domain, at int64) error {
	m, waiting := o.matcher, o.waiting.Line
	o.load(&m.Progress)
	for n := 0; o.err == nil; n++ {
		o.matchAt(key, at)
		next, ok := nextMatchTimer(m, waiting)
		if !ok {
			break
		}
		if n == matchesAhead || next > o.sent || o.shed != nil || m.CanEmit(next) || hasTie(waiting) {
			o.SetTimer(entry.EventTime, next)
			break
		}
		at = next
	}
	o.check(o.captured.Flush())
	if o.store(&m.Progress, at); o.err != nil {
		return o.FailKey(o.err)
	}
	return nil
}

// hasTie reports whether the first two records have the same time.
func hasTie(waiting *timeline.Timeline) bool {
	if waiting.Len() < 2 {
		return false
	}
	first := waiting.First().Time
	return waiting.Next().Time == first
}

// matchAt ends the partial matches whose deadline has come, and matches the records of a time.
func (o *matchOp[K, T, Out]) matchAt(key K, at int64) {
	m := o.matcher
	o.key, o.resultTime, o.Context.Current.Timer = key, at, at
	m.Expire(at)
	waiting := o.waiting.Line
	for id, it := (cep.RecordID{Time: at}), waiting.First(); it != nil && it.Time == at; it = waiting.First() {
		var err error
		o.current, err = o.waiting.Get(it)
		if o.check(err); o.err != nil {
			break
		}
		o.Context.Current.Stored, o.rejected = stage.Stored{Value: o.current, EventTime: at}, false
		m.Accept(id)
		o.Context.Current.Stored = stage.Stored{}
		waiting.RemoveFirst()
		if id.Index++; id.Index > math.MaxInt32 { // The next id would not fit a cep.CaptureID.
			o.check(fmt.Errorf("more than %d records have the event time %s", math.MaxInt32, humanize.EventTime(at)))
		}
		if partial, held := m.Len(); partial+held > o.spec.limit && o.err == nil {
			o.check(o.spec.overLimit(o.Context, m, key, at, func(c cep.Chain) { o.emitSide(o.shed, c) }))
		}
	}
	if at == math.MaxInt64 { // No record follows, so no partial match can discard the held matches.
		m.Expire(at)
		o.resultTime = o.sent + 1
		m.Finish()
	}
}

// nextMatchTimer returns the time of a key's timer, given its progress in m and its waiting records.
func nextMatchTimer(m *cep.Matcher, waiting *timeline.Timeline) (at int64, ok bool) {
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
func (s *matchSpec) overLimit(c *stage.Context, m *cep.Matcher, key any, at int64, emit func(cep.Chain)) error {
	const remedy = "end partial matches sooner with Within, Until or a skip strategy, or raise stream.MaxPartialMatches"
	partial, held := m.Len()
	oldest, _ := m.Oldest()
	cause := fmt.Sprintf("%d partial matches and %d matches that wait for them exceed the limit of %d at %s; the oldest began at %s",
		partial, held, s.limit, humanize.EventTime(at), humanize.EventTime(oldest.Time))
	if s.shed.side == nil {
		return fmt.Errorf("%s: %s; with stream.ShedTo the job continues without the matches of such a key", cause, remedy)
	}
	c.Metrics.Counter("matchesShed").Add(int64(partial + held))
	drops := health.DropsOf(c.Context, health.Skipped)
	drops.SetExample(describeRecord(key, at), fmt.Sprintf("%s; they were shed to the tag %q: %s", cause, s.shed.tag, remedy))
	drops.Add(int64(m.Shed(emit)))
	return nil
}

// Matched implements cep.Host.
func (o *matchOp[K, T, Out]) Matched(c cep.Chain) {
	if m, ok := o.read(c); ok {
		at := max(o.resultTime, m.Records[len(m.Records)-1].Time.UnixMilli())
		o.match = m
		o.check(o.Context.TryStored(stage.Stored{Value: &o.match, EventTime: at}, func() error {
			o.Main.Emit(o.emit(o.key, m), at)
			return nil
		}))
	}
}

// TimedOut implements cep.Host.
func (o *matchOp[K, T, Out]) TimedOut(c cep.Chain) { o.emitSide(o.timedOut, c) }

func (o *matchOp[K, T, Out]) emitSide(side *stage.Emitter[pattern.Match[T]], c cep.Chain) {
	if side == nil {
		return
	}
	if m, ok := o.read(c); ok {
		side.Emit(m, o.resultTime)
	}
}
