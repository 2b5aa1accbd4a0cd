//go:build long

package stored

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

const ms = time.Millisecond

var backends = []stream.StateBackend{stream.Heap, stream.LSM}

// event is a record of the kind 'a' or 'b'. Its event time in milliseconds is also its value.
type event struct {
	Key  int
	Kind byte
	At   int64
}

func (e event) String() string { return fmt.Sprintf("%c%d", e.Kind, e.At) }
func (e event) value() int64   { return e.At }
func isA(e event) bool         { return e.Kind == 'a' }
func isB(e event) bool         { return e.Kind == 'b' }

type (
	events     = stream.Stream[event]
	results    = stream.Stream[string]
	jobVersion = func(events) results
)

// versionRun is a running job and its warnings. With the lsm backend, a harness spills every collection, and
// its snapshots are the backend's files.
type versionRun struct {
	*streamtest.Harness[event, string]
	log bytes.Buffer
}

type loggingTest struct {
	testing.TB
	log io.Writer
}

func (t loggingTest) Output() io.Writer { return t.log }

func startVersion(t *testing.T, j jobVersion, opts ...streamtest.Option) *versionRun {
	r := &versionRun{}
	r.Harness = streamtest.New(loggingTest{t, &r.log}, j, append(opts, streamtest.MaxParallelism(4),
		streamtest.Timestamps(func(e event) time.Time { return time.UnixMilli(e.At) }))...)
	return r
}

// play applies steps such as "a1 b2 w3 c4 .": records, a watermark, milliseconds of the wall clock, and the end.
func (r *versionRun) play(steps string) {
	for step := range strings.FieldsSeq(steps) {
		switch n, _ := strconv.ParseInt(step[1:], 10, 64); step[0] {
		case 'w':
			r.Watermark(time.UnixMilli(n))
		case '.':
			r.End()
		case 'c':
			r.AdvanceClock(time.Duration(n) * ms)
		default:
			r.Push(event{Kind: step[0], At: n})
		}
	}
}

// takeFrom returns the sorted results from an event time on, as "VALUE@TIME".
func (r *versionRun) takeFrom(millis int64) (all []string) {
	for _, v := range r.TakeRecords() {
		if at := v.Time.UnixMilli(); at >= millis {
			all = append(all, fmt.Sprintf("%s@%d", v.Value, at))
		}
	}
	slices.Sort(all)
	return all
}

func byKey(in events) stream.Keyed[int, event] {
	return stream.KeyBy(in, func(e event) int { return e.Key })
}

func sides(in events) stream.Connected[stream.Keyed[int, event], stream.Keyed[int, event]] {
	return stream.Connect(byKey(stream.Filter(in, isA)), byKey(stream.Filter(in, isB)))
}

func show[T any](v T) string             { return fmt.Sprint(v) }
func showBoth[A, B any](a A, b B) string { return fmt.Sprintf("%v-%v", a, b) }

func windowed[Acc, R any](w window.Assigner, a agg.Aggregator[event, Acc, R], opts ...stream.Option) jobVersion {
	return func(in events) results {
		return stream.Aggregate(byKey(in), "op", w, a, func(_ int, _ window.Span, r R) string { return show(r) }, opts...)
	}
}

var tumbling = window.Tumbling(100 * ms)

func counts(w window.Assigner, opts ...stream.Option) jobVersion {
	return windowed(w, agg.Count[event](), opts...)
}
func triggered(t window.Trigger) jobVersion { return counts(tumbling, stream.Trigger(t)) }

func runningAggregate[Acc, R any](a agg.Aggregator[event, Acc, R], opts ...stream.Option) jobVersion {
	return func(in events) results {
		return stream.RunningAggregate(byKey(in), "op", a, func(_ int, r R) string { return show(r) }, opts...)
	}
}

func runningTop(n int) jobVersion {
	return func(in events) results {
		return stream.RunningTop(byKey(in), "op", n, event.value, func(_ int, top []event) string { return show(top) })
	}
}

type stats struct {
	Count, Sum int64
	Best       []event
}

var (
	countField = agg.Into(func(s *stats) *int64 { return &s.Count }, agg.Count[event]())
	sumField   = agg.Into(func(s *stats) *int64 { return &s.Sum }, agg.Sum(event.value))
)

func bestField(n int) agg.Field[event, stats] {
	return agg.Into(func(s *stats) *[]event { return &s.Best }, agg.Top(n, event.value))
}

func innerJoin(lower, upper time.Duration, opts ...stream.Option) jobVersion {
	return func(in events) results {
		return stream.IntervalJoin(sides(in), "op", lower, upper, showBoth[event, event], opts...)
	}
}

func fullJoin(lower, upper time.Duration, opts ...stream.Option) jobVersion {
	return func(in events) results {
		return stream.FullIntervalJoin(sides(in), "op", lower, upper, showBoth[*event, *event], opts...)
	}
}

func temporalJoin(retention time.Duration) jobVersion {
	return func(in events) results {
		return stream.LeftTemporalJoin(sides(in), "op", retention, showBoth[event, *event])
	}
}

var aThenB = pattern.Begin("a", isA).FollowedBy("b", isB)

func matching(p pattern.Pattern[event]) jobVersion {
	return func(in events) results {
		return stream.Match(byKey(in), "op", p, func(_ int, m pattern.Match[event]) string { return showBoth(m.First("a"), m.First("b")) })
	}
}

func dedupe(ttl time.Duration, opts ...stream.Option) jobVersion {
	return func(in events) results { return stream.Map(stream.Dedupe(byKey(in), "op", ttl, opts...), show) }
}

// thenWindow appends a window to a job, which loses the results that are late.
func thenWindow(j jobVersion) jobVersion {
	return func(in events) results {
		return stream.AggregateAll(j(in), "next", window.Tumbling(ms), agg.Count[string](), func(_ window.Span, n int64) string { return show(n) })
	}
}

// The versions of a stored type. Those with ByHour are stored as JSON.
type (
	sale struct {
		Shop string
		Sum  int32
	}
	withTip struct {
		Shop     string
		Sum, Tip int32
	}
	withTotal struct {
		Shop  string
		Total int32
	}
	withHours struct {
		Shop   string
		Sum    int32
		ByHour map[int]int64
	}
)

// recordOf returns a T whose strings hold the kind of e, and whose integers hold its value.
func recordOf[T any](e event) (v T) {
	for _, f := range reflect.ValueOf(&v).Elem().Fields() {
		if f.CanInt() {
			f.SetInt(e.At)
		} else if f.Kind() == reflect.String {
			f.SetString(string(e.Kind))
		}
	}
	return v
}

func keyedRecords[T any](in events) stream.Keyed[int, T] {
	return oneKey(stream.Map(in, recordOf[T]))
}

// ranked emits the two records of each window that are first in the order of their contents.
func ranked[T any](in events) results {
	return stream.Aggregate(keyedRecords[T](in), "op", tumbling, agg.Top(2, func(T) int { return 0 }), func(_ int, _ window.Span, top []T) string { return show(top) })
}

func reduced[T any](in events) results {
	return stream.Map(stream.Reduce(keyedRecords[T](in), "op", keepFirst[T]), show)
}

type eventFunction func(event) (any, error)

func (f eventFunction) Process(c *stream.Ctx[int, string], e event) error {
	v, err := f(e)
	c.Emit(show(v))
	return err
}

func processEvents(declare func(*state.Registry) eventFunction) jobVersion {
	return func(in events) results { return stream.Process(byKey(in), "op", declare) }
}

// previousRecord declares a value state, and emits the record before each record.
func previousRecord[T any](r *state.Registry, opts ...state.Option) eventFunction {
	s := state.ValueIn[T](r, "s", opts...)
	return func(e event) (any, error) {
		v, err := s.Get()
		if err != nil {
			return nil, err
		}
		return v, s.Set(recordOf[T](e))
	}
}

func inValueState[T any](opts ...state.Option) jobVersion {
	return processEvents(func(r *state.Registry) eventFunction { return previousRecord[T](r, opts...) })
}

// unionList emits the first element of an operator state.
func unionList[T any]() jobVersion {
	return processEvents(func(r *state.Registry) eventFunction {
		s := state.UnionListIn[T](r, "s")
		return func(e event) (any, error) {
			s.Add(recordOf[T](e))
			return s.Get()[0], nil
		}
	})
}
