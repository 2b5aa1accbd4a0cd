package windowkind_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/window"
)

func TestStringAndParseOfAllKinds(t *testing.T) {
	for want, a := range map[string]window.Assigner{
		"tumbling(1s,offset=1ms,processing-time)": window.Tumbling(time.Second, window.ProcessingTime(), window.Offset(ms)),
		"cumulative(1h0m0s,1m0s,offset=-2m0s)":    window.Cumulative(time.Hour, time.Minute, window.Offset(-2*time.Minute)),
		"weeks(UTC,Sunday,offset=6h0m0s)":         window.Weeks(time.UTC, time.Sunday, window.Offset(6*time.Hour)),
		"days(UTC)":                               window.Days(time.UTC),
		"months(UTC,processing-time)":             window.Months(time.UTC, window.ProcessingTime()),
		"days(UTC,offset=6h0m0s)":                 window.Days(time.UTC, window.Offset(6*time.Hour)),
		"session(10s)":                            window.Session(10 * time.Second),
		"count(3,partial-at-end)":                 window.Count(3, window.EmitPartialAtEnd()),
		"count(4,2)":                              window.SlidingCount(4, 2),
		"global()":                                window.Global(),
	} {
		parsed, err := windowkind.Parse(want)
		if a.String() != want || err != nil || parsed.String() != want {
			t.Errorf("%v is parsed as %v (error: %v), want %s", a, parsed, err, want)
		}
	}
	dynamic := window.SessionBy(func(int) time.Duration { return ms }).String()
	for _, text := range []string{dynamic, "invalid", "", "count()", "count(1,2,3)", "global(1)", "days(No/Zone)", "session(1s", "tumbling(offset=1s)"} {
		if _, err := windowkind.Parse(text); err == nil {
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
		"Offset applies only":        window.Session(ms, window.Offset(ms)),
		"and calendar windows":       window.Count(1, window.Offset(ms)),
		"shorter than 24h":           window.Days(time.UTC, window.Offset(-24*time.Hour)),
		"first day of the week 7":    window.Weeks(time.UTC, 7),
		"shorter than 168h":          window.Weeks(time.UTC, time.Monday, window.Offset(7*24*time.Hour)),
		"shorter than 672h":          window.Months(time.UTC, window.Offset(28*24*time.Hour)),
		"not apply to count windows": window.Count(1, window.ProcessingTime()),
		"other windows always fire":  window.Tumbling(ms, window.ProcessingTime(), window.EmitPartialAtEnd()),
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
		{window.Cumulative(30*ms, 10*ms), []window.Span{{Start: -30, End: -10}, {Start: -30, End: 0}}},
		{window.Days(time.UTC), []window.Span{{Start: -86_400_000, End: 0}}},
		{window.Months(time.UTC), []window.Span{{Start: -31 * 86_400_000, End: 0}}},
		{window.Global(), []window.Span{window.Forever()}},
		{window.Session(ms), nil},
		{window.Count(1), nil},
	} {
		if got := slices.Collect(c.a.Windows(-11)); !slices.Equal(got, c.want) || windowkind.Assigner(c.a).MaxSlices() < 1 {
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
		var all []window.Assigner
		for _, offset := range []time.Duration{0, 30 * time.Minute, -30 * time.Minute, 150 * time.Minute, 17 * time.Hour} {
			all = append(all, window.Days(zone, window.Offset(offset)), window.Months(zone, window.Offset(offset)))
			all = append(all, window.Weeks(zone, time.Sunday, window.Offset(offset)), window.Weeks(zone, time.Friday, window.Offset(offset)))
		}
		for _, a := range all {
			date := func(ts int64) string {
				wall, _ := time.Parse(time.DateTime, time.UnixMilli(ts).In(zone).Format(time.DateTime))
				return wall.Add(-time.Duration(a.Offset()) * ms).Format(time.DateOnly)
			}
			w, _ := windowkind.Assigner(a).Slice(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli())
			for range 400 {
				next, ok := windowkind.Assigner(a).Slice(w.End)
				if !ok || next.Start != w.End || date(next.Start) <= date(next.Start-1) {
					t.Fatalf("%v: %v follows %v", a, next, w)
				}
				for _, ts := range []int64{min(next.Start+30*60_000, next.End-1), next.End - 1} {
					if got, _ := windowkind.Assigner(a).Slice(ts); got != next {
						t.Fatalf("%v: %d is in %v, want %v", a, ts, got, next)
					}
				}
				w = next
			}
		}
	}
}

// The clocks of New York skip 02:00 to 03:00 on 8 March 2026, and repeat 01:00 to 02:00 on 1 November.
func TestCalendarOffsetIsALocalTime(t *testing.T) {
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	at := func(text string) int64 {
		parsed, err := time.Parse("2006-01-02 15:04 -07", "2026-"+text)
		if err != nil {
			t.Fatal(err)
		}
		return parsed.UnixMilli()
	}
	for _, c := range []struct {
		a          window.Assigner
		start, end string
	}{
		{window.Days(zone, window.Offset(17*time.Hour)), "03-07 17:00 -05", "03-08 17:00 -04"},
		{window.Days(zone, window.Offset(-7*time.Hour)), "10-31 17:00 -04", "11-01 17:00 -05"},
		{window.Days(zone, window.Offset(150*time.Minute)), "03-08 03:00 -04", "03-09 02:30 -04"},
		{window.Days(zone, window.Offset(90*time.Minute)), "11-01 01:30 -04", "11-02 01:30 -05"},
		{window.Weeks(zone, time.Monday), "03-02 00:00 -05", "03-09 00:00 -04"},
		{window.Weeks(zone, time.Saturday, window.Offset(-7*time.Hour)), "10-30 17:00 -04", "11-06 17:00 -05"},
		{window.Weeks(zone, time.Sunday, window.Offset(150*time.Minute)), "03-08 03:00 -04", "03-15 02:30 -04"},
		{window.Months(zone, window.Offset((14*24+6)*time.Hour)), "02-15 06:00 -05", "03-15 06:00 -04"},
		{window.Months(zone, window.Offset(-7*time.Hour)), "02-28 17:00 -05", "03-31 17:00 -04"},
	} {
		want := window.Span{Start: at(c.start), End: at(c.end)}
		for ts := want.Start; ts < want.End; ts += 600_000 {
			if got := slices.Collect(c.a.Windows(ts)); !slices.Equal(got, []window.Span{want}) {
				t.Fatalf("%v: %d is in %v, want %v", c.a, ts, got, want)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"sliding(2s,1s,offset=1ms)", "count(4,2,partial-at-end)", "global()", "weeks(UTC,Monday)", "session(1s,processing-time)"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a, err := windowkind.Parse(text)
		if err != nil {
			return
		}
		if again, err := windowkind.Parse(a.String()); err != nil || again.String() != a.String() {
			t.Errorf("%v is parsed as %v (error: %v)", a, again, err)
		}
	})
}

func TestParseAcceptsBothDescriptionsOfProcessingTime(t *testing.T) {
	const want = "sliding(2s,1s,processing-time)"
	if a, err := windowkind.Parse("sliding(2s,1s,processing-time,partial-at-end)"); err != nil || a.String() != want {
		t.Errorf("got %v and the error %v, want %s", a, err, want)
	}
}
