package agg_test

import (
	"encoding/hex"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type report struct {
	Count, Sum int64
	Latency    struct {
		Max     float64
		Mean    *float64
		Medians [2]float64
	}
	Slowest []click
	Users   int64
	Other   *report
	Span    []int64
}

func (c click) user() string  { return c.User }
func (c click) number() int64 { return c.N }

func intoCount() agg.Field[click, report] {
	return agg.Into(func(r *report) *int64 { return &r.Count }, agg.Count[click]())
}

func reportFields() []agg.Field[click, report] {
	return []agg.Field[click, report]{
		intoCount(),
		agg.Into(func(r *report) *[]click { return &r.Slowest }, agg.Top(3, click.Latency)),
		agg.Into(func(r *report) *int64 { return &r.Sum }, agg.Sum(click.number)),
		agg.Into(func(r *report) *float64 { return &r.Latency.Medians[1] }, agg.QuantileOf(0.5, click.number)),
		agg.Into(func(r *report) *int64 { return &r.Users }, agg.Distinct(click.user)),
		agg.Into(func(r *report) *float64 { return &r.Latency.Max }, agg.Max(click.Latency)),
		agg.IntoPointer(func(r *report) **float64 { return &r.Latency.Mean }, agg.Avg(click.Latency)),
	}
}

func randomClick(r *rand.Rand) click {
	c := click{strings.Repeat("u", r.IntN(30)) + string(rune('0'+r.IntN(60))), float64(r.IntN(20) - 5), r.Int64N(1e6)}
	if r.IntN(20) == 0 {
		c.Ms = math.NaN()
	}
	return c
}

func randomClicks(r *rand.Rand, n int) []click {
	clicks := make([]click, n)
	for i := range clicks {
		clicks[i] = randomClick(r)
	}
	return clicks
}

func TestFieldsEqualSeparateAggregates(t *testing.T) {
	a, r := agg.Fields(reportFields()...), rand.New(rand.NewPCG(1, 1))
	for range 40 {
		in := randomClicks(r, 5+r.IntN(500))
		var want report
		want.Count, _ = result(t, agg.Count[click](), in...)
		want.Sum, _ = result(t, agg.Sum(click.number), in...)
		want.Slowest, _ = result(t, agg.Top(3, click.Latency), in...)
		want.Users, _ = result(t, agg.Distinct(click.user), in...)
		want.Latency.Max, _ = result(t, agg.Max(click.Latency), in...)
		want.Latency.Medians[1], _ = result(t, agg.Quantile(0.5, func(c click) float64 { return float64(c.N) }), in...)
		mean, _ := result(t, agg.Avg(click.Latency), in...)
		want.Latency.Mean = &mean
		if got, ok := result(t, a, in...); !ok || !reflect.DeepEqual(got, want) {
			t.Fatalf("got  %+v\nwant %+v", got, want)
		}
		mergeEqualsAdd(t, a, r, randomClick)
	}
}

func TestJ10FieldsWithoutResults(t *testing.T) {
	a, nan := agg.Fields(reportFields()...), click{Ms: math.NaN()}
	if _, ok := result(t, a); ok {
		t.Error("a result without records")
	}
	result(t, a, click{Ms: 1}) // The next result must not show this one.
	if got, ok := result(t, a, nan); !ok || got.Count != 1 || got.Latency.Mean != nil || got.Latency.Max != 0 || got.Slowest != nil {
		t.Errorf("%+v, %v", got, ok)
	}
	if n := agg.Skipped(a, run(t, a, nan)); n != 3 {
		t.Errorf("%d values skipped, want one for each of three aggregates", n)
	}
	if _, ok := result(t, agg.Fields(reportFields()[5:]...), nan); ok {
		t.Error("a result although no field has one")
	}
}

func TestJ09OverflowNamesTheField(t *testing.T) {
	a := agg.Fields(reportFields()...)
	err := a.Add(run(t, a, click{N: math.MaxInt64}), click{N: 1})
	if !errors.Is(err, agg.ErrOverflow) || !strings.Contains(err.Error(), "field Sum") {
		t.Error(err)
	}
}

// span has an accumulator that is not zero when empty, and a result that points into it.
type span struct{}

func (span) Init(acc *[2]int64)                   { *acc = [2]int64{math.MaxInt64, math.MinInt64} }
func (span) Result(acc *[2]int64) ([]int64, bool) { return acc[:], true }
func (span) Kind() string                         { return "span" }
func (s span) Add(acc *[2]int64, c click) error   { return s.Merge(acc, &[2]int64{c.N, c.N}) }
func (span) Merge(acc, other *[2]int64) error {
	*acc = [2]int64{min(acc[0], other[0]), max(acc[1], other[1])}
	return nil
}

func TestResultsOfFieldsDoNotChange(t *testing.T) {
	a := agg.Fields(reportFields()[5], agg.Into(func(r *report) *[]int64 { return &r.Span }, span{}))
	acc := run(t, a, click{N: 3}, click{N: 5})
	got, _ := a.Result(acc)
	if err := a.Add(acc, click{N: 9}); err != nil || !slices.Equal(got.Span, []int64{3, 5}) {
		t.Errorf("%v, %v", got.Span, err)
	}
}

func TestInvalidFields(t *testing.T) {
	var outside int64
	into := func(f func(*report) *int64) agg.Field[click, report] { return agg.Into(f, agg.Count[click]()) }
	for want, f := range map[string]agg.Field[click, report]{
		"argument 1 already assigns the field Count": intoCount(),
		"without following a pointer":                into(func(*report) *int64 { return &outside }),
		"it panicked":                                into(func(r *report) *int64 { return &r.Other.Count }),
		"is nil":                                     into(nil),
		"zero Field":                                 {},
		"top 0":                                      agg.Into(func(r *report) *[]click { return &r.Slowest }, agg.Top(0, click.Latency)),
	} {
		if err := agg.Err(agg.Fields(intoCount(), f)); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "argument 2") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The kind and the bytes are stored in snapshots, and do not depend on the order of the arguments.
func TestGoldenFields(t *testing.T) {
	const kind = "fields(Count: count int64, Slowest: ranking(3,float,avro d5dcde96), Sum: sum int64)"
	stored := "0100000000000000" + // Count
		"27000000" + "50000000" + // the length and the capacity of Slowest
		"0000000000000000" + "01000000" + "08000000" + "0b000000" + "bff8000000000000" + "0275000000000000f83f04" + strings.Repeat("00", 41) +
		"0200000000000000" // Sum
	for _, reverse := range []bool{false, true} {
		fields := reportFields()[:3]
		if reverse {
			slices.Reverse(fields)
		}
		a := agg.Fields(fields...)
		if got := hex.EncodeToString(*run(t, a, click{"u", 1.5, 2})); a.Kind() != kind || got != stored {
			t.Errorf("%s\n%s", a.Kind(), got)
		}
	}
}

func TestFieldsAllocateNothingPerRecord(t *testing.T) {
	expect.SkipUnlessBorrowing(t)
	a, in := agg.Fields(reportFields()...), randomClicks(rand.New(rand.NewPCG(1, 1)), 1000)
	acc, i := run(t, a, in...), 0
	// The average is rounded down, which allows for the frames that a pool drops.
	if n := testing.AllocsPerRun(5000, func() { _, i = a.Add(acc, in[i%len(in)]), i+1 }); n != 0 && poolKeepsItems() {
		t.Errorf("%v allocations", n)
	}
}

// poolKeepsItems is false under the race detector, which makes a sync.Pool drop items at random.
func poolKeepsItems() bool {
	var p sync.Pool
	for range 100 {
		p.Put(&p)
		if p.Get() == nil {
			return false
		}
	}
	return true
}

func FuzzFieldsAndRankings(f *testing.F) {
	fields, top := agg.Fields(reportFields()...), agg.Top(3, click.user)
	byNumber := agg.TopFunc(3, func(a, b click) int { return int(a.N - b.N) })
	in := randomClicks(rand.New(rand.NewPCG(1, 1)), 6)
	for _, seed := range []*[]byte{run(f, fields, in...), run(f, top, in...), run(f, byNumber, in[:2]...)} {
		f.Add(*seed, *seed)
		f.Add((*seed)[:len(*seed)-1], *seed)
		f.Add([]byte{}, (*seed)[:len(*seed)-1])
	}
	f.Fuzz(func(t *testing.T, b, o []byte) {
		fuzzFlat(t, fields, b, o, in[0])
		fuzzFlat(t, top, b, o, in[0])
		fuzzFlat(t, byNumber, b, o, in[0])
	})
}

func BenchmarkFieldsAdd(b *testing.B) {
	a, in := agg.Fields(reportFields()[0], reportFields()[2], reportFields()[5], reportFields()[6]), randomClicks(rand.New(rand.NewPCG(1, 1)), 1024)
	acc := run(b, a)
	for i := 0; b.Loop(); i++ {
		_ = a.Add(acc, in[i%1024])
	}
}
