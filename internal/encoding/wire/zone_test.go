package wire

import (
	"testing"
	"time"
	_ "time/tzdata"
)

func loadZone(t testing.TB, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

func ruledTestZone(t testing.TB) *time.Location { return loadZone(t, "Asia/Tokyo") }

func TestZonesKeepNameAndRules(t *testing.T) {
	zones := []*time.Location{time.UTC, time.Local, time.FixedZone("", 19800), time.FixedZone("UTC", -1), time.FixedZone("Local", 60)}
	for _, name := range []string{"Europe/Berlin", "Europe/Dublin", "Australia/Lord_Howe", "Africa/Casablanca", "Etc/GMT+5", "Europe/Berlin"} {
		zones = append(zones, loadZone(t, name))
	}
	var times []time.Time
	for _, zone := range append(zones, zones...) {
		times = append(times, time.Date(2024, 3, 1, 2, 3, 4, 5, zone))
	}
	for i, got := range travel(t, nil, times...) {
		want := times[i]
		if got.Location().String() != want.Location().String() {
			t.Errorf("zone %q arrives as %q", want.Location(), got.Location())
		}
		for months := -2000; months < 2000; months += 7 {
			if g, w := got.AddDate(0, months, 0), want.AddDate(0, months, 0); g.String() != w.String() || g.IsDST() != w.IsDST() {
				t.Fatalf("zone %q: got %v, want %v", want.Location(), g, w)
			}
		}
	}
	if got := travel(t, nil, nil, time.UTC, time.Local); got[0] != nil || got[1] != time.UTC || got[2] != time.Local {
		t.Errorf("got %v", got)
	}
}

func TestMonotonicReadingIsDropped(t *testing.T) {
	now := time.Now()
	if got := travel(t, nil, now)[0]; got != now.Round(0) { // The representation must be equal.
		t.Errorf("got %v, want %v", got, now.Round(0))
	}
}

func TestEachColumnDefinesItsZones(t *testing.T) {
	var times []time.Time
	for i := range 2*maxCachedZones + 10 {
		times = append(times, time.Unix(0, 0).In(time.FixedZone("", i%(maxCachedZones+5))))
	}
	sender := compile[time.Time](t, nil)
	for range 2 {
		data, err := encode(sender, times...)
		if err != nil {
			t.Fatal(err)
		}
		got, err := decode[time.Time](compile[time.Time](t, nil), data, len(times))
		if err != nil {
			t.Fatal(err)
		}
		for i := range got {
			if got[i].String() != times[i].String() {
				t.Fatalf("got %v, want %v", got[i], times[i])
			}
		}
	}
}
