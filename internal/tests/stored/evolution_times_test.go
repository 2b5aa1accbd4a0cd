//go:build long

package stored

import (
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

var tokyo = time.FixedZone("JST", 9*60*60)

// instants has times that RFC 3339 cannot express, and times whose first byte in codec.Time is a plausible length of
// an Avro string.
var instants = []time.Time{
	{}, time.Unix(0, 0), time.Unix(22, 0), time.Unix(1_700_000_000, 123_456_789), time.Unix(-1, 1),
	time.Date(-5, 2, 3, 0, 0, 0, 0, time.UTC), time.Date(20_000, 2, 29, 0, 0, 0, 0, time.UTC),
	time.Unix(1<<62, 0), time.Unix(math.MinInt64/2, 0), time.Unix(math.MaxInt64-62_135_596_801, 999_999_999),
}

// shownTimes holds the times that each place of a job has shown.
type shownTimes map[string][]time.Time

// declare adds places that store a value which is only a time. Each record of the run stands for all instants, and
// each instant is its own key.
func (s shownTimes) declare(r *saleRun) {
	type (
		times = stream.Keyed[time.Time, time.Time]
		span  = window.Span
	)
	only := func(keep func(int64) bool) times {
		all := stream.FlatMap(stream.Filter(r.in, keep), func(_ int64, emit func(time.Time)) {
			for _, at := range instants {
				emit(at.In(tokyo))
			}
		})
		return stream.KeyBy(all, func(at time.Time) time.Time { return at })
	}
	show := func(place string, values ...time.Time) int {
		r.mu.Lock()
		defer r.mu.Unlock()
		s[place] = append(s[place], values...)
		return 0
	}
	list := func(place string) func(time.Time, span, []time.Time) int {
		return func(_ time.Time, _ span, all []time.Time) int { return show(place, all...) }
	}
	pair := func(place string) func(a, b time.Time) int {
		return func(a, b time.Time) int { return show(place, a, b) }
	}
	in, hourly := only(pattern.Any[int64]), window.Tumbling(time.Hour)
	sides := stream.Connect(only(func(n int64) bool { return n == 0 }), only(func(n int64) bool { return n == 1 }))
	twice := pattern.Begin("a", pattern.Any[time.Time]).Next("b", pattern.Any[time.Time]).Within(time.Hour)
	discardResults(stream.Union(
		stream.Map(stream.Reduce(in, "reduce", keepFirst[time.Time]), func(at time.Time) int { return show("reduce", at) }),
		stream.RunningTop(in, "running-top", 2, equalScore[time.Time], func(_ time.Time, top []time.Time) int { return show("running-top", top...) }),
		stream.Aggregate(in, "collect", hourly, agg.Collect(func(at time.Time) time.Time { return at }), list("collect")),
		stream.Aggregate(in, "top", hourly, agg.Top(2, equalScore[time.Time]), list("top")),
		stream.Aggregate(in, "top-n", hourly, agg.TopN(2, equalScore[time.Time], codecOf[time.Time]()), list("top-n")),
		stream.Apply(in, "apply", hourly, func(_ time.Time, _ span, all []time.Time, emit func(int)) error {
			emit(show("apply", all...))
			return nil
		}),
		stream.IntervalJoin(sides, "interval", -time.Hour, 0, pair("interval")),
		stream.TemporalJoin(sides, "temporal", time.Hour, pair("temporal")),
		stream.Match(in, "match", twice, func(_ time.Time, m pattern.Match[time.Time]) int { return show("match", m.First("a")) }),
		stream.Process(in, "states", func(reg *state.Registry) *timeStates { return newTimeStates(reg, show) }),
	))
}

// timeStates shows its states, and then stores the record in each.
type timeStates struct {
	show        func(place string, values ...time.Time) int
	value, aged state.Value[time.Time]
	list        state.List[time.Time]
	byTime      state.Map[time.Time, time.Time]
	unkeyed     state.OperatorList[time.Time]
}

func newTimeStates(r *state.Registry, show func(string, ...time.Time) int) *timeStates {
	return &timeStates{
		show: show, value: state.ValueIn[time.Time](r, "value"),
		aged: state.ValueIn[time.Time](r, "aged", state.TTL(1e6*time.Hour), state.Codec(codecOf[time.Time]())),
		list: state.ListIn[time.Time](r, "list"), byTime: state.MapIn[time.Time, time.Time](r, "map"),
		unkeyed: state.OperatorListIn[time.Time](r, "unkeyed"),
	}
}

func (f *timeStates) Process(_ *stream.Ctx[time.Time, int], at time.Time) error {
	value, valueErr := f.value.Get()
	aged, agedErr := f.aged.Get()
	mapped, stored, mapErr := f.byTime.Get(at.UTC())
	if stored {
		f.show("value", value)
		f.show("aged", aged)
		f.show("map", mapped)
		f.show("list", slices.Collect(f.list.All())...)
		f.show("unkeyed", f.unkeyed.Get()...)
	}
	f.unkeyed.Add(at)
	// A value that replaces another has its own encoding in memory.
	return errors.Join(valueErr, agedErr, mapErr, f.value.Set(at), f.value.Set(at), f.aged.Set(at), f.list.Add(at), f.byTime.Put(at, at))
}

// expectAll restores a savepoint, and fails unless each place shows each instant in the zone, and no other instant.
func expectAll(t *testing.T, savepoint string, zone *time.Location) {
	t.Helper()
	shown, r := shownTimes{}, &saleRun{t: t, restored: true}
	expect.NoError(t, r.finish(local.Options{RestorePath: savepoint}, shown.declare))
	if len(shown) != 14 {
		t.Errorf("only %d places have shown a time: %v", len(shown), shown)
	}
	for place, values := range shown {
		for _, want := range instants {
			if !slices.ContainsFunc(values, func(v time.Time) bool { return v.Equal(want) && v.Location().String() == zone.String() }) {
				t.Errorf("%s lacks %v", place, want.In(zone))
			}
		}
		for _, v := range values {
			if !slices.ContainsFunc(instants, v.Equal) || zone == tokyo && v.Location().String() != "JST" {
				t.Errorf("%s shows %v", place, v)
			}
		}
	}
}

func TestStoredTimeKeepsItsZone(t *testing.T) {
	expectAll(t, stopBetweenSales(t, "", shownTimes{}.declare), tokyo)
}

func TestGoldenTimesKeepTheirZones(t *testing.T) {
	expectAll(t, golden.Copy(t, "testdata/evolution/a94e94c4-times", func() string { return stopBetweenSales(t, "", shownTimes{}.declare) }), tokyo)
}

// The release has stored these times as codec.Time does. The keys find their state, so their encoding is unchanged.
func TestGoldenTimesKeepTheirInstants(t *testing.T) {
	expectAll(t, golden.Copy(t, "testdata/evolution/3930768c-times", func() string { return stopBetweenSales(t, "", shownTimes{}.declare) }), time.UTC)
}
