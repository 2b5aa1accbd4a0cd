package timetext

import (
	"reflect"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestText(t *testing.T) {
	west, mean := time.FixedZone("", -5*3600), time.FixedZone("LMT", 3208)
	for want, at := range map[string]time.Time{
		"2026-03-01T10:00:00.5-05:00": time.Date(2026, 3, 1, 10, 0, 0, 5e8, west),
		"10000-01-01T04:59:59Z":       time.Date(9999, 12, 31, 23, 59, 59, 0, west).UTC(),
		"294276-02-29T00:00:00-05:00": time.Date(294276, 2, 29, 0, 0, 0, 0, west),
		"-0043-03-15T12:00:00Z":       time.Date(-43, 3, 15, 12, 0, 0, 0, time.UTC),
		"1850-01-01T11:06:32Z":        time.Date(1850, 1, 1, 12, 0, 0, 0, mean),
	} {
		text := Append(nil, at)
		if got, err := Parse(text); string(text) != want || err != nil || !got.Equal(at) {
			t.Errorf("%v is written as %s and read as %v, %v; want %s", at, text, got, err, want)
		}
	}
	for _, text := range []string{"", "-", "10000", "10100-02-29T00:00:00Z", "26-03-01T10:00:00Z", "999999999999999-01-01T00:00:00Z"} {
		if got, err := Parse([]byte(text)); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add(int64(1<<62), uint32(1), int32(-3600), "10000-01-01T00:00:00Z")
	f.Add(int64(-1<<62), uint32(999999999), int32(90000), "-0001-01-01T00:00:00+01:00")
	f.Add(int64(1<<63-1), uint32(0), int32(0), "")
	f.Fuzz(func(t *testing.T, seconds int64, nanos uint32, offset int32, text string) {
		parsed, _ := Parse([]byte(text))
		for _, at := range []time.Time{parsed, time.Unix(seconds, int64(nanos%1e9)).In(time.FixedZone("", int(offset)))} {
			if got, err := Parse(Append(nil, at)); err != nil || !got.Equal(at) {
				t.Errorf("%v is read as %v, %v", at, got, err)
			}
		}
	})
}

func TestZonedText(t *testing.T) {
	berlin, at := LoadZone("Europe/Berlin"), time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for want, at := range map[string]time.Time{
		"2026-03-01T00:00:00Z":                      at,
		"2026-03-01T01:00:00+01:00[Europe/Berlin]":  at.In(berlin),
		"1826-03-01T00:00:00Z[Europe/Berlin]":       at.AddDate(-200, 0, 0).In(berlin),
		"2026-03-01T01:00:00+01:00":                 at.In(time.FixedZone("", 3600)),
		"2026-03-01T01:00:00+01:00[CET=3600]":       at.In(time.FixedZone("CET", 3600)),
		"2026-03-01T00:00:00Z[=3208]":               at.In(time.FixedZone("", 3208)),
		at.Local().Format(time.RFC3339) + "[Local]": at.Local(),
	} {
		text := AppendZoned(nil, at)
		got, err := ParseZoned(text)
		if string(text) != want || err != nil || !reflect.DeepEqual(got, at) {
			t.Errorf("%v is written as %s and read as %v, %v; want %s", at, text, got, err, want)
		}
	}
	for _, zone := range []string{"Mars/Olympus", "Europe/Berlin"} {
		got, err := ParseZoned([]byte("2026-03-01T05:00:00+05:00[" + zone + "]"))
		if err != nil || !got.Equal(at) || got.Hour() != 5 {
			t.Errorf("a time whose offset %s lacks is read as %v, %v", zone, got, err)
		}
	}
}

func FuzzZoned(f *testing.F) {
	f.Add("2026-03-01T01:00:00+01:00[Europe/Berlin]")
	f.Add("2026-03-01T00:00:00Z[a=b=3208]")
	f.Fuzz(func(t *testing.T, text string) {
		at, _ := ParseZoned([]byte(text))
		got, err := ParseZoned(AppendZoned(nil, at))
		if err != nil || got.String() != at.String() {
			t.Errorf("%v is read as %v, %v", at, got, err)
		}
	})
}
