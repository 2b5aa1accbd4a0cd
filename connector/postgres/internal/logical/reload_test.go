package logical

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/health"
)

func TestOrderAndRateOfReloads(t *testing.T) {
	o := origin{Tables: []tableSchema{{Name: "quiet"}, {Name: "later"}, {Name: "sooner"}, {Name: "paused"}, {Name: "interrupted"}, {Name: "awaited"}}}
	o.Progress = map[string]tableProgress{
		"later": {Due: true, NotBefore: 100}, "sooner": {Due: true, NotBefore: 50}, "paused": {Due: true, NotBefore: 101},
		"interrupted": {Reading: true, NotBefore: 500}, "awaited": {Due: true, Awaited: true, NotBefore: 500},
	}
	for _, want := range []string{"awaited", "interrupted", "sooner", "later", ""} {
		if got := o.nextReload(time.UnixMilli(100)); got != want {
			t.Fatalf("the next reload is that of %q, want %q", got, want)
		}
		delete(o.Progress, want)
	}
}

func TestVisibilityAcrossTheWraparoundOfTransactionIDs(t *testing.T) {
	v := visibility{xmax: 1<<32 + 5, running: []uint64{1<<32 - 2, 1<<32 + 3}}
	for id, want := range map[uint32]bool{1<<32 - 3: true, 1<<32 - 2: false, 1<<32 - 1: true, 3: false, 4: true, 5: false, 6: false} {
		if v.sees(id) != want {
			t.Errorf("transaction %d: want %v", id, want)
		}
	}
}

func TestOldServerGetsAWarningForANewlyPublishedTable(t *testing.T) {
	o := origin{Tables: []tableSchema{{Membership: 1}}}
	for _, c := range []struct {
		version    string
		membership uint32
		warns      bool
	}{{"15.12 (Debian)", 2, true}, {"15.12", 1, false}, {"15.13", 2, false}, {"18.0", 2, false}} {
		var log strings.Builder
		ctx := health.NewContext(t.Context(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil))))
		o.warnOfLatePublication(ctx, c.version, &describedTable{Table: new(catalog.Table), schema: tableSchema{Membership: c.membership}})
		if strings.Contains(log.String(), "before 15.13") != c.warns {
			t.Errorf("%+v: the log is %q", c, &log)
		}
	}
}

// The event of a reader may miss the enumerator's part of a checkpoint.
func TestRestoredNotesOfBadRowsPassToTheLog(t *testing.T) {
	e := &enumerator{Source: NewSource(nil, nil)}
	AddTable[int, item](e.Source, "items")
	note := func(key string) Split {
		return Split{Range: &keyRange{Table: `"items"`, SetAside: keySet(nil).with(key)}}
	}
	e.takeBack([]Split{note("1")})
	e.takeBack([]Split{{Log: new(logSplit)}, note("2")})
	if keys := e.log.Origin.Progress[`"items"`].SetAside; len(e.ranges) > 0 || !keys.has("1") || !keys.has("2") || keys.has("3") {
		t.Errorf("the ranges are %v, and the keys %v", e.ranges, keys)
	}
}
