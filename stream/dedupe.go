package stream

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// Dedupe passes on the first record of each key, and drops the key's further records for ttl, which
// must be at least a millisecond. A duplicate does not extend that time. The counter
// duplicatesDropped counts the duplicates. Records are passed on immediately and are not stored.
//
// By default the clock is the wall clock, and the rules of state.TTL apply. The result then depends
// on how fast the job reads. With DedupeInEventTime it depends only on the records.
func Dedupe[K comparable, T any](s Keyed[K, T], id string, ttl time.Duration, opts ...Option) Stream[T] {
	j := s.stream.job
	n := &graph.Node{ID: id, Kind: "dedupe", Role: graph.Operator, Stateful: true, Keyed: true, Inputs: keyedEdges(s)}
	n.ResultKeyHash = keyHash(s)
	set := applyOptions(j, n, opts)
	spec := declareDedupe(j, set, ttl)
	declared := state.NewRegistry(id)
	spec.newFilter(declared)
	f := operator.NewKeyedFactory(operator.RegistryStates(declared), func(sides operator.Sides) operator.KeyedOperator[K] {
		return &dedupeOp[K, T]{Outputs: operator.NewOutputs[T](sides), spec: spec}
	})
	f.AcceptSide = spec.acceptSide
	set.declareLate(j, f, reflect.TypeFor[T]())
	f.SetEvolution(spec.evolution())
	n.Body = f
	return from[T](j, j.add(n))
}

const dedupeEventTimeOption = "DedupeInEventTime"

// DedupeInEventTime makes Dedupe measure its time to live in event time. A record is then a
// duplicate if Dedupe has passed on a record of the same key whose event time is less than the time
// to live before or after its own. Of two such records, the one that arrives first is passed on.
//
// A record at or before the watermark is late, because its original may have been forgotten. It is
// dropped and counted, or sent to the side output of LateTo. A record without an event time fails
// the job. If a restore changes the time to live, the new value applies to the remembered records.
//
// With AllowedLateness(d), Dedupe remembers each key for d longer, and a record is late only if it is
// at least d behind the watermark. Before windows, pass their size plus their own allowed lateness, so
// that Dedupe drops no first record whose window is open. d may change across a restore; records that
// were already late stay late.
func DedupeInEventTime() Option {
	return specificOption{name: dedupeEventTimeOption, owners: "Dedupe"}
}

// dedupeSpec is the declaration of a Dedupe. All subtasks share it.
type dedupeSpec struct {
	ttl       time.Duration
	eventTime bool
	lateTag   string
	// lateness is the value of AllowedLateness in milliseconds.
	lateness int64
}

func declareDedupe(j *Job, set *settings, ttl time.Duration) dedupeSpec {
	spec := dedupeSpec{ttl: ttl.Truncate(time.Millisecond), lateTag: set.lateTag}
	_, spec.eventTime = set.take(dedupeEventTimeOption)
	set.Options = map[string]string{"time to live": spec.ttl.String(), "clock": "processing time"}
	if ttl < time.Millisecond {
		j.failf(set.Site, "operator %q: a time to live of %v is too short; give at least a millisecond", set.Node.ID, ttl)
	}
	if len(set.migrations) > 0 {
		j.failf(set.Site, "MigrateAccumulator is an option of windows; this dedupe has none")
	}
	switch spec.lateness = joinMillis(j, set.Node, "the allowed lateness", set.lateness); {
	case set.lateness == 0:
	case set.lateness < 0:
		j.failf(set.Site, "operator %q: the allowed lateness %v must not be negative", set.Node.ID, set.lateness)
	case !spec.eventTime:
		j.failf(set.Site, "operator %q: no record is late on the wall clock; add DedupeInEventTime or remove AllowedLateness", set.Node.ID)
	default:
		set.Options["allowed lateness"] = set.lateness.String()
	}
	if spec.eventTime {
		set.Options["clock"], set.EventTime = "event time", graph.UsesEventTime
		set.Failures.CheckTime = requireTime(errDedupeNoTime)
	} else if spec.lateTag != "" {
		j.failf(set.Site, "operator %q: no record is late on the wall clock; add DedupeInEventTime or remove LateTo", set.Node.ID)
	}
	return spec
}

func (s dedupeSpec) acceptSide(tag string) error {
	switch {
	case s.lateTag == "":
		return fmt.Errorf("nothing is emitted to tag %q: the option LateTo is missing", tag)
	case tag != s.lateTag:
		return fmt.Errorf("nothing is emitted to tag %q: the tag for late records is %q", tag, s.lateTag)
	}
	return nil
}

// dedupeFilter is the state of a Dedupe in one subtask.
type dedupeFilter struct {
	ttl int64 // in milliseconds
	// seen is used on the wall clock.
	seen state.Value[bool]
	// passed and timers are used in event time. passed holds the times of the records that were
	// passed on, by the interval of length ttl that contains them. These times are at least ttl
	// apart, so an interval has at most one. Each has a timer at the last time that it affects.
	passed state.Map[int64, int64]
	timers state.Timers
}

func (s dedupeSpec) newFilter(r *state.Registry) *dedupeFilter {
	d := &dedupeFilter{ttl: s.ttl.Milliseconds()}
	if !s.eventTime {
		d.seen = state.ValueIn[bool](r, "seen", state.TTL(s.ttl))
		return d
	}
	d.passed, d.timers = state.MapIn[int64, int64](r, "passed"), state.EventTimers(r)
	r.Fields()[0].SetDetail("ttl "+s.ttl.String(), s.changedFrom)
	return d
}

// firstOnWallClock reports whether a record of the current key is no duplicate, and notes it.
func (d *dedupeFilter) firstOnWallClock() (bool, error) {
	if seen, err := d.seen.Get(); seen || err != nil {
		return false, err
	}
	return true, d.seen.Set(true)
}

// firstAt is firstOnWallClock for a record with an event time.
func (d *dedupeFilter) firstAt(ts int64) (bool, error) {
	own := d.interval(ts)
	for _, i := range [...]int64{own, own - 1, own + 1} {
		at, ok, err := d.passed.Get(i)
		if err != nil || ok && max(at-ts, ts-at) < d.ttl {
			return false, err
		}
	}
	return true, d.remember(ts)
}

// remember stores the time of a record that was passed on.
func (d *dedupeFilter) remember(ts int64) error {
	if err := d.passed.Put(d.interval(ts), ts); err != nil {
		return err
	}
	if ts > math.MaxInt64-d.ttl {
		return d.timers.SetMillis(math.MaxInt64)
	}
	return d.timers.SetMillis(ts + d.ttl - 1)
}

// reindex stores the times of a key without timers under a new time to live. Of the times in one
// interval it keeps the latest.
func (d *dedupeFilter) reindex(watermark int64) error {
	times := slices.Sorted(d.passed.Values())
	if err := errors.Join(d.passed.Err(), d.passed.Clear()); err != nil {
		return err
	}
	for i, ts := range times {
		if joinShift(ts, d.ttl-1) <= watermark || i+1 < len(times) && d.interval(times[i+1]) == d.interval(ts) {
			continue
		}
		if err := d.remember(ts); err != nil {
			return err
		}
	}
	return nil
}

// forget removes the time whose timer fires.
func (d *dedupeFilter) forget(timer int64) error {
	if timer == math.MaxInt64 {
		return d.passed.Clear()
	}
	return d.passed.Remove(d.interval(timer - d.ttl + 1))
}

// interval returns ts divided by the time to live, rounded down.
func (d *dedupeFilter) interval(ts int64) int64 {
	if ts < 0 {
		return (ts+1)/d.ttl - 1
	}
	return ts / d.ttl
}

// dedupeOp is the operator of Dedupe. Its Watermark, which snapshots store, is that of its input less
// the allowed lateness. It never decreases, so a raised lateness admits no duplicate of a forgotten key.
type dedupeOp[K comparable, T any] struct {
	operator.Keyed[K]
	operator.Outputs[T]
	spec       dedupeSpec
	filter     *dedupeFilter
	duplicates *atomic.Int64
	// late is nil without the option LateTo. drops is nil if that side output has a consumer.
	late  *stage.Emitter[T]
	drops *health.Drops
}

func (o *dedupeOp[K, T]) Input() any { return o }

func (o *dedupeOp[K, T]) Open(c *stage.Context) error {
	r := state.NewRegistry(c.Operator).Bind(&o.Cursor)
	o.filter, o.duplicates = o.spec.newFilter(r), c.Metrics.Counter("duplicatesDropped")
	o.Main.CountInto(&c.Metrics.RecordsOut)
	if s, ok := o.Sides[o.spec.lateTag]; ok {
		o.late = s.(*stage.Emitter[T])
	}
	if o.spec.eventTime && (o.late == nil || !o.late.Connected()) {
		o.drops = health.DropsOf(c.Context, health.Late)
	}
	// A record after the watermark need not wait for overdue timers: it is too far from the times
	// that they remove.
	err := o.OpenKeyed(c, operator.KeyedConfig[K]{States: operator.RegistryStates(r), OnTimer: o.onTimer, Windowed: o.spec.eventTime})
	if _, changed := o.ChangedDetail("passed"); err != nil || !changed {
		return err
	}
	return o.EachKey(func(K) error { // The time to live has changed.
		for at, ok := o.NextTimer(entry.EventTime); ok; at, ok = o.NextTimer(entry.EventTime) {
			o.Cursor.Timers.Delete(entry.EventTime, at)
		}
		return o.filter.reindex(o.Watermark)
	})
}

// Announce implements stage.Interruptible.
func (o *dedupeOp[K, T]) Announce(wm int64) { o.Keyed.Announce(o.spec.lessLateness(wm)) }

// Advance implements stage.Operator.
func (o *dedupeOp[K, T]) Advance(wm int64, budget int) (more bool, err error) {
	return o.Keyed.Advance(o.spec.lessLateness(wm), budget)
}

func (s dedupeSpec) lessLateness(wm int64) int64 {
	if wm == math.MaxInt64 {
		return wm
	}
	return joinShift(wm, -s.lateness)
}

// ReceiveKeyed implements stage.KeyedReceiver.
func (o *dedupeOp[K, T]) ReceiveKeyed(b *stage.KeyedRows[K, T]) error {
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	var duplicates int64
	for i, ts := range b.Times {
		o.Tick(i)
		o.Seek(i)
		var first bool
		var err error
		switch {
		case !o.spec.eventTime:
			first, err = o.filter.firstOnWallClock()
		case ts == connector.NoTimestamp:
			err = errDedupeNoTime
		case ts <= o.Watermark:
			o.tooLate(b.Vals[i], ts)
			continue
		default:
			first, err = o.filter.firstAt(ts)
		}
		if err != nil {
			return o.FailKey(err)
		}
		if first {
			o.Main.Emit(b.Vals[i], ts)
		} else {
			duplicates++
		}
	}
	o.EndBatch()
	o.duplicates.Add(duplicates)
	return o.Main.Err()
}

var errDedupeNoTime = fmt.Errorf("%w %s", window.ErrNoTimestamp, noTimestampRemedy)

func (o *dedupeOp[K, T]) tooLate(v T, ts int64) {
	o.Context.Metrics.Late.Add(1)
	if o.drops.NeedsExample() {
		o.drops.SetExample(describeRecord(o.Key(), ts), "the watermark, less the allowed lateness, had reached "+humanize.EventTime(o.Watermark)+
			"; raise the bound of the watermark strategy, pass stream.AllowedLateness to Dedupe, or keep such records with stream.LateTo and stream.SideOutput")
	}
	o.drops.Add(1)
	if o.late != nil {
		o.late.Emit(v, ts)
	}
}

func (o *dedupeOp[K, T]) onTimer(_ K, _ entry.Domain, at int64) error {
	if err := o.filter.forget(at); err != nil {
		return o.FailKey(err)
	}
	return nil
}
