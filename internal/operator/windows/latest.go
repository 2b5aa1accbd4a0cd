package windows

import (
	"reflect"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

const latestState = "latest records"

// Latest is the value of stream.LatestBy.
type Latest struct {
	records *anycodec.Type
	// given is false if the user's function is nil. checkID calls that function.
	given    bool
	checkID  func(record erased.Ref) error
	newState func(r *state.Registry, opts []state.Option, custom bool) latestRecords

	// The operator sets these fields in its copy. isDeletion is nil without stream.DeleteWhen.
	options    []state.Option
	isDeletion func(record erased.Ref) bool
	custom     bool
}

// LatestBy implements stream.LatestBy.
//
//go:noinline
func LatestBy[T any, ID comparable](id func(T) ID) Latest {
	return Latest{
		records: anycodec.TypeOf[T](),
		given:   id != nil,
		checkID: func(record erased.Ref) error {
			id(*erased.As[T](record))
			return nil
		},
		newState: func(r *state.Registry, opts []state.Option, custom bool) latestRecords {
			if custom {
				m := &customLatest[T, ID]{id: id}
				m.records.entries = state.MapIn[timedKey[windowed[timedKey[ID]]], T](r, latestState, opts...)
				m.windows = state.MapIn[timedKey[ID], window.Span](r, latestWindowsState)
				return m
			}
			m := &latestMap[T, ID]{id: id}
			m.entries = state.MapIn[timedKey[ID], T](r, latestState, opts...)
			return m
		},
	}
}

// takeLatest applies stream.LatestBy to an aggregate.
func (s *spec) takeLatest() {
	c := s.call
	v, ok := c.Take("LatestBy")
	if !ok {
		return
	}
	l := v.(Latest)
	c.Require(l.given, "the function of LatestBy")
	if records := c.In[0].Records; l.records.Reflect != records.Reflect {
		c.Failf("the function of LatestBy takes a %v, but the records have the type %v", l.records.Reflect, records)
	}
	l.options = c.RecordOptions(l.records.Reflect)
	l.isDeletion = c.TakeDeleteWhen(0, "the stream")
	if c.Valid() {
		c.Check(s.SetReplacing("LatestBy"))
	}
	if !c.Valid() {
		return
	}
	c.AddCheck(0, func(record erased.Ref) error { // Only a panic of the user's functions fails this check.
		if l.isDeletion != nil {
			l.isDeletion(record)
		}
		return l.checkID(record)
	})
	c.CheckStorable(0, l.records)
	l.custom = s.Windows.Spec().Kind == windowkind.Custom
	c.Describe("keeps latest", true)
	c.Windows.KeepsLatest = true
	c.Windows.Deletes = l.isDeletion != nil
	s.latest = &l
}

// latest runs stream.LatestBy in one subtask.
//
// A record opens its windows and reaches their trigger as usual, but it is stored in records instead of being added to
// their accumulators. These stay empty, unless they are from a time before the job had the option.
type latest struct {
	records latestRecords
	// agg is the aggregator of the user.
	agg *aggregator
	// time is the event time of the current record. The operator sets it.
	time int64
	// window is the custom window of the current record, which the operator sets. left is the other window in which the
	// replaced record was, or the zero Span.
	window, left window.Span
	// acc is the accumulator of the window that fires.
	acc erased.Ref
}

// declare also returns the aggregator that the operator must use instead of a.
func (l *Latest) declare(r *state.Registry, a *aggregator) (*latest, *aggregator) {
	own := &latest{records: l.newState(r, l.options, l.custom), agg: a, acc: erased.New(a.acc)}
	storing := *a
	storing.add = func(_, record erased.Ref) (err error) {
		if l.isDeletion != nil && l.isDeletion(record) {
			own.left, err = own.records.remove(own.window, own.time, record)
		} else {
			own.left, err = own.records.put(own.window, own.time, record)
		}
		return err
	}
	storing.paneLoop = func(o *paneOp, rows *stage.Rows) error { return own.loop(&o.base, rows, o.add) }
	storing.generalLoop = nil
	return own, &storing
}

// loop is the record loop of both operators. add is their general path for a record.
func (l *latest) loop(o *base, rows *stage.Rows, add func(*stage.Rows, int) error) error {
	for i := range rows.Len() {
		o.Tick(i)
		o.Seek(i)
		l.time = rows.Times[i]
		if err := add(rows, i); err != nil {
			return err
		}
	}
	return nil
}

// aggregate adds the records of a window to a copy of its stored accumulator. The result is valid until the next call.
func (l *latest) aggregate(w window.Span, stored erased.Ref) (erased.Ref, error) {
	if t := l.agg.acc; t == reflect.TypeFor[[]byte]() {
		flat := erased.As[[]byte](l.acc)
		*flat = append([]byte(nil), *erased.As[[]byte](stored)...) // The former bytes may belong to the aggregator.
	} else {
		l.acc.Reflect(t).Elem().Set(stored.Reflect(t).Elem())
	}
	return l.acc, l.records.eachRecord(w, func(record erased.Ref) error { return l.agg.add(l.acc, record) })
}

// latestRecords is a latestMap or a customLatest without its types.
type latestRecords interface {
	// put and remove take latest.window, and return latest.left.
	put(w window.Span, time int64, record erased.Ref) (left window.Span, err error)
	remove(w window.Span, time int64, record erased.Ref) (left window.Span, err error)
	eachRecord(w window.Span, fn func(record erased.Ref) error) error
	removeBefore(time int64) error
}

// latestMap holds the current key's latest record for each event time and id.
type latestMap[T any, ID comparable] struct {
	timedMap[ID, T]
	id func(T) ID
}

func (m *latestMap[T, ID]) put(_ window.Span, time int64, record erased.Ref) (window.Span, error) {
	v := *erased.As[T](record)
	return window.Span{}, m.entries.Put(timedKey[ID]{time, m.id(v)}, v)
}

func (m *latestMap[T, ID]) remove(_ window.Span, time int64, record erased.Ref) (window.Span, error) {
	return window.Span{}, m.entries.Remove(timedKey[ID]{time, m.id(*erased.As[T](record))})
}

func (m *latestMap[T, ID]) eachRecord(w window.Span, fn func(erased.Ref) error) error {
	record := new(T)
	return m.each(w, func(_ timedKey[ID], v T) error {
		*record = v
		return fn(erased.RefTo(record))
	})
}
