package windowkind_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
)

type bounds struct{ start, end time.Time }

func givenBounds(b bounds, _ time.Time) (start, end time.Time) { return b.start, b.end }

func TestBoundsOfAFunction(t *testing.T) {
	nanos := func(n int64) time.Time { return time.Unix(0, n) }
	for _, c := range []struct {
		given bounds
		at    int64
		want  windowkind.Span
		fault string
	}{
		{bounds{nanos(0), nanos(9_999_999)}, 9, windowkind.Span{Start: 0, End: 10}, ""},
		{bounds{nanos(-2_500_000), nanos(-1_999_999)}, -2, windowkind.Span{Start: -2, End: -1}, ""},
		{bounds{time.Time{}, nanos(1)}, 0, windowkind.Span{Start: time.Time{}.UnixMilli(), End: 1}, ""},
		{bounds{nanos(1), nanos(5_000_000)}, 0, windowkind.Span{}, "must start at or before"},
		{bounds{nanos(0), nanos(5_000_000)}, 5, windowkind.Span{}, "must start at or before"},
		{bounds{}, 0, windowkind.Span{}, "must start at or before"},
		{bounds{nanos(0), time.UnixMilli(math.MaxInt64)}, 0, windowkind.Span{}, "within 140,000 years"},
		{bounds{time.Unix(-1<<61, 0), nanos(1)}, 0, windowkind.Span{}, "within 140,000 years"},
	} {
		got, err := windowkind.NewFunction(givenBounds).Window(erased.Of[bounds](), erased.RefTo(&c.given), c.at)
		wrongError := (err == nil) != (c.fault == "") || err != nil && !strings.Contains(err.Error(), c.fault)
		if got != c.want || wrongError {
			t.Errorf("%v at %d: got %v, %v; want %v, %q", c.given, c.at, got, err, c.want, c.fault)
		}
	}
}

func TestDeclarationsOfCustomWindows(t *testing.T) {
	describe := func(f *windowkind.Function, opts ...windowkind.Option) string {
		a := windowkind.NewCustom(f, opts)
		if a.Err() != nil {
			return a.Err().Error()
		}
		return a.String()
	}
	f := windowkind.NewFunction(givenBounds)
	got := []string{
		describe(f), describe(f, windowkind.ProcessingTime()),
		describe(windowkind.NewFunction[bounds](nil)), describe(f, windowkind.Offset(time.Hour)),
	}
	want := []string{
		"custom(per-record)", "custom(per-record,processing-time)",
		"the function of window.By is nil", "window.Offset applies only to tumbling, sliding, cumulative and calendar windows",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
