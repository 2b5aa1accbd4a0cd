package window_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/window"
)

func TestStringAndParseOfAllKinds(t *testing.T) {
	for want, a := range map[string]window.Assigner{
		"tumbling(1s,offset=1ms,processing-time,partial-at-end)": window.Tumbling(time.Second, window.EmitPartialAtEnd(), window.ProcessingTime(), window.Offset(ms)),
		"cumulative(1h0m0s,1m0s,offset=-2m0s)":                   window.Cumulative(time.Hour, time.Minute, window.Offset(-2*time.Minute)),
		"days(UTC)":                                              window.Days(time.UTC),
		"months(UTC,processing-time)":                            window.Months(time.UTC, window.ProcessingTime()),
		"session(10s)":                                           window.Session(10 * time.Second),
		"count(3,partial-at-end)":                                window.Count(3, window.EmitPartialAtEnd()),
		"count(4,2)":                                             window.SlidingCount(4, 2),
		"global()":                                               window.Global(),
	} {
		parsed, err := window.Parse(want)
		if a.String() != want || err != nil || parsed.String() != want {
			t.Errorf("%v is parsed as %v (error: %v), want %s", a, parsed, err, want)
		}
	}
	dynamic := window.SessionBy(func(int) time.Duration { return ms }).String()
	for _, text := range []string{dynamic, "invalid", "", "count()", "count(1,2,3)", "global(1)", "days(No/Zone)", "session(1s", "tumbling(offset=1s)"} {
		if _, err := window.Parse(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestInvalidArgumentsOfOtherKinds(t *testing.T) {
	for part, a := range map[string]window.Assigner{
		"session gap 0s":             window.Session(0),
		"session gap 1µs":            window.Session(time.Microsecond),
		"SessionBy is nil":           window.SessionBy[int](nil),
		"window of 0 records":        window.Count(0),
		"window slide of -1 records": window.SlidingCount(1, -1),
		"a multiple of the step 3ms": window.Cumulative(10*ms, 3*ms),
		"window step 0s":             window.Cumulative(10*ms, 0),
		"shorter than the size 10ms": window.Cumulative(10*ms, 5*ms, window.Offset(10*ms)),
		"time zone of the windows":   window.Months(nil),
		"Offset applies only":        window.Days(time.UTC, window.Offset(ms)),
		"not apply to count windows": window.Count(1, window.ProcessingTime()),
		"EmitPartialAtEnd applies":   window.Tumbling(ms, window.EmitPartialAtEnd()),
		"window option 1 is nil":     window.Session(ms, nil),
	} {
		if err := a.Err(); err == nil || !strings.Contains(err.Error(), part) || a.String() != "invalid" {
			t.Errorf("error %v, want one that contains %q", err, part)
		}
	}
}

func TestWindowsOfOtherKinds(t *testing.T) {
	for _, c := range []struct {
		a    window.Assigner
		want []window.Span
	}{
		{window.Cumulative(30*ms, 10*ms), []window.Span{{-30, -10}, {-30, 0}}},
		{window.Days(time.UTC), []window.Span{{-86_400_000, 0}}},
		{window.Months(time.UTC), []window.Span{{-31 * 86_400_000, 0}}},
		{window.Global(), []window.Span{window.Forever()}},
		{window.Session(ms), nil},
		{window.Count(1), nil},
	} {
		if got := slices.Collect(c.a.Windows(-11)); !slices.Equal(got, c.want) || c.a.MaxSlices() < 1 {
			t.Errorf("%v: %v, want %v", c.a, got, c.want)
		}
	}
}

// These zones have skipped a midnight, repeated one, set the clock back across one, or skipped a
// day. The windows must still divide time.
func TestW24CalendarWindowsDivideTime(t *testing.T) {
	for name, year := range map[string]int{
		"America/Sao_Paulo": 2017, "America/Havana": 2026, "America/St_Johns": 2005, "Pacific/Apia": 2011, "Europe/Paris": 2044,
	} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		date := func(ts int64) string { return time.UnixMilli(ts).In(zone).Format(time.DateOnly) }
		for _, a := range []window.Assigner{window.Days(zone), window.Months(zone)} {
			w, _ := a.Slice(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli())
			for range 400 {
				next, ok := a.Slice(w.End)
				if !ok || next.Start != w.End || date(next.Start) <= date(next.Start-1) {
					t.Fatalf("%v: %v follows %v", a, next, w)
				}
				for _, ts := range []int64{next.Start + 30*60_000, next.End - 1} {
					if got, _ := a.Slice(ts); got != next {
						t.Fatalf("%v: %d is in %v, want %v", a, ts, got, next)
					}
				}
				w = next
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"sliding(2s,1s,offset=1ms)", "count(4,2,partial-at-end)", "global()", "session(1s,processing-time)"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a, err := window.Parse(text)
		if err != nil {
			return
		}
		if again, err := window.Parse(a.String()); err != nil || again.String() != a.String() {
			t.Errorf("%v is parsed as %v (error: %v)", a, again, err)
		}
	})
}
