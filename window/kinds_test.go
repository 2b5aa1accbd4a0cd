package window

import (
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestStringAndParseOfAllKinds(t *testing.T) {
	for want, a := range map[string]Assigner{
		"tumbling(1s,offset=1ms,processing-time,partial-at-end)": Tumbling(time.Second, EmitPartialAtEnd(), ProcessingTime(), Offset(ms)),
		"cumulative(1h0m0s,1m0s,offset=-2m0s)":                   Cumulative(time.Hour, time.Minute, Offset(-2*time.Minute)),
		"days(UTC)":                                              Days(time.UTC),
		"months(UTC,processing-time)":                            Months(time.UTC, ProcessingTime()),
		"session(10s)":                                           Session(10 * time.Second),
		"count(3,partial-at-end)":                                Count(3, EmitPartialAtEnd()),
		"count(4,2)":                                             SlidingCount(4, 2),
		"global()":                                               Global(),
	} {
		parsed, err := Parse(want)
		if a.String() != want || err != nil || parsed.String() != want {
			t.Errorf("%v is parsed as %v (error: %v), want %s", a, parsed, err, want)
		}
	}
	dynamic := SessionBy(func(int) time.Duration { return ms }).String()
	for _, text := range []string{dynamic, "invalid", "", "count()", "count(1,2,3)", "global(1)", "days(No/Zone)", "session(1s", "tumbling(offset=1s)"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestInvalidArgumentsOfOtherKinds(t *testing.T) {
	for part, a := range map[string]Assigner{
		"session gap 0s":             Session(0),
		"session gap 1µs":            Session(time.Microsecond),
		"SessionBy is nil":           SessionBy[int](nil),
		"window of 0 records":        Count(0),
		"window slide of -1 records": SlidingCount(1, -1),
		"a multiple of the step 3ms": Cumulative(10*ms, 3*ms),
		"window step 0s":             Cumulative(10*ms, 0),
		"shorter than the size 10ms": Cumulative(10*ms, 5*ms, Offset(10*ms)),
		"time zone of the windows":   Months(nil),
		"Offset applies only":        Days(time.UTC, Offset(ms)),
		"not apply to count windows": Count(1, ProcessingTime()),
		"EmitPartialAtEnd applies":   Tumbling(ms, EmitPartialAtEnd()),
		"window option 1 is nil":     Session(ms, nil),
	} {
		if err := a.Err(); err == nil || !strings.Contains(err.Error(), part) || a.String() != "invalid" {
			t.Errorf("error %v, want one that contains %q", err, part)
		}
	}
}

func TestWindowsOfOtherKinds(t *testing.T) {
	for _, c := range []struct {
		a    Assigner
		want []Span
	}{
		{Cumulative(30*ms, 10*ms), []Span{{-30, -10}, {-30, 0}}},
		{Days(time.UTC), []Span{{-86_400_000, 0}}},
		{Months(time.UTC), []Span{{-31 * 86_400_000, 0}}},
		{Global(), []Span{Forever()}},
		{Session(ms), nil},
		{Count(1), nil},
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
		for _, a := range []Assigner{Days(zone), Months(zone)} {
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
		a, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(a.String()); err != nil || again.String() != a.String() {
			t.Errorf("%v is parsed as %v (error: %v)", a, again, err)
		}
	})
}
