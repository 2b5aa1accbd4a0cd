//go:build long

package promises

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// remember shows the hidden field, which only the exact form keeps.
func remember(a *Account, n int64) string {
	a.Alerts = append(a.Alerts, fmt.Sprint(n))
	a.ByDay = map[int]int64{1: a.ByDay[1] + n}
	return fmt.Sprint(a.Alerts, a.ByDay[1])
}

func TestAJobKeepsItsFormUntilTheKeyChangesIt(t *testing.T) {
	dir := t.TempDir()
	var records []int64
	for i, run := range []struct {
		form, want     string
		warns, notices bool
	}{
		{want: "[1] 1"},
		{want: "[1 2] 3"},
		{form: "json", want: "[3] 6", warns: true},
		{want: "[4] 10", notices: true},
		{form: "json", want: "[5] 15"},
		{form: "exact", want: "[6] 21"},
		{want: "[6 7] 28"},
	} {
		var log strings.Builder
		opts := []runner.Option{warningsTo(&log)}
		if run.form != "" {
			opts = append(opts, inForm(run.form))
		}
		records = append(records, int64(i+1))
		wantLines(t, process(t, dir, updating(remember), records, opts...), run.want)
		if strings.Contains(log.String(), "converted to JSON") != run.warns || strings.Contains(log.String(), "stays JSON") != run.notices {
			t.Errorf("run %d has these warnings:\n%s", i+1, &log)
		}
	}
}

func TestGoldenJSONForm(t *testing.T) {
	path := golden.Copy(t, "testdata/json-form", func() string {
		dir := t.TempDir()
		process(t, dir, updating(remember), []int64{1}, inForm("json"))
		stored := loadSnapshot(t, copyOf(t, dir))
		stored.Home = checkpoint.Memory
		stored.store()
		return stored.dir
	})
	j := stream.NewJob("test")
	scripted(processing(updating(remember)), nil, jobtest.NewGate(), collect.New[string]())(j)
	c := must(local.CheckRestore(t.Context(), must(j.Build()), local.Options{RestorePath: path}))
	wantParts(t, strings.Join(c.Notes, "\n"), `operator "process" stores state "value" as JSON, which drops the hidden field Account.Alerts`, "state.json-form=exact")
	if len(c.Refusals) > 0 || slices.ContainsFunc(c.Notes, change.FailsStrictCheck) {
		t.Errorf("a strict check fails: %+v", c)
	}
	wantLines(t, process(t, t.TempDir(), updating(remember), []int64{1, 2, 3}, runner.WithRestore(path)), "[2] 3", "[3] 6")
}

// copyOf returns a copy of a snapshot that package savepoint has written.
func copyOf(t *testing.T, path string) string {
	written := filepath.Join(t.TempDir(), "copy")
	expect.NoError(t, savepoint.From(must(savepoint.Open(t.Context(), path))).Write(t.Context(), written))
	return written
}

func TestACopyRecordsTheFormOfItsRelease(t *testing.T) {
	for release, want := range map[string]snapshot.JSONForm{"d5441e0d": snapshot.FormJSON, "a4740e91": snapshot.FormExact} {
		path := copyOf(t, "testdata/shapes-"+release+"/heap")
		if got := loadSnapshot(t, path).JSONForm; got != want {
			t.Errorf("the copy of a savepoint of %s has the form %q, want %q", release, got, want)
		}
	}
}

func TestASavepointIsReadInItsForm(t *testing.T) {
	dir := t.TempDir()
	process(t, dir, useQuota, []int64{5}, inForm("json"))
	untyped := updating(func(m *map[string]any, _ int64) string { return fmt.Sprint(*m) }, state.Codec(codec.JSON[map[string]any]()))
	var lines []string
	for _, newStep := range []func(*state.Registry) step{useQuota, untyped} {
		expect.NoError(t, savepoint.Each(t.Context(), must(savepoint.Open(t.Context(), dir)), "process", newStep, func(_ int64, s step) error {
			lines = append(lines, must(s(0)))
			return nil
		}))
	}
	wantLines(t, lines, "5 of 100", "map[used:map[1:5]]")
}

func TestAMigrationBetweenJSONTypesHasTheExactForm(t *testing.T) {
	dir := t.TempDir()
	process(t, dir, useQuota, []int64{5}, inForm("json"))
	migrating := updating(remember, state.Migrate(func(q QuotaV1) (Account, error) { return Account{ByDay: q.Used}, nil }))
	wantLines(t, process(t, dir, migrating, []int64{5, 1}), "[1] 6")
	wantLines(t, process(t, dir, migrating, []int64{5, 1, 2}), "[1 2] 8")
	wantLines(t, process(t, dir, updating(remember), []int64{5, 1, 2, 3}), "[3] 11")
}

func TestAMigrationReadsItsOldTypeAsJSON(t *testing.T) {
	dir := t.TempDir()
	process(t, dir, useQuota, []int64{5}, inForm("json"))
	limits := updating(func(limit *int64, _ int64) string { return fmt.Sprint(*limit) }, state.Migrate(func(q Quota) (int64, error) { return q.Limit, nil }))
	wantLines(t, process(t, dir, limits, []int64{5, 6}), "100")
}

func TestATypeWithoutJSONHasTheExactForm(t *testing.T) {
	type point struct{ X, Y int64 }
	wantLines(t, process(t, t.TempDir(), updating(func(m *map[point]bool, n int64) string {
		before := fmt.Sprint(*m)
		*m = map[point]bool{{n, n}: true}
		return before
	}), []int64{1, 2}, inForm("json")), "map[]", "map[{1 1}:true]")
}

func TestNestedAggregatorsHaveTheFormOfTheJob(t *testing.T) {
	type result struct{ Both agg.Both[[]Account, int64] }
	accounts := agg.Collect(func(int64) Account { return Account{Alerts: []string{"hidden"}} })
	a := agg.Fields(agg.Into(func(r *result) *agg.Both[[]Account, int64] { return &r.Both }, agg.Pair(accounts, agg.Count[int64]())))
	p := func(in stream.Keyed[int64, int64]) stream.Stream[string] {
		return stream.RunningAggregate(in, "all", a, func(_ int64, r result) string { return fmt.Sprint(r.Both.First) })
	}
	dir := t.TempDir()
	wantLines(t, deploy(t, dir, p, []int64{1}), "[{map[] [hidden]}]")
	wantLines(t, deploy(t, dir, p, []int64{1, 2}, inForm("json")), "[{map[] []} {map[] []}]")
	wantLines(t, deploy(t, dir, p, []int64{1, 2, 3}, inForm("exact")), "[{map[] []} {map[] []} {map[] [hidden]}]")
}

func TestARecordThatJSONRefusesIsABadRecord(t *testing.T) {
	ratios := agg.Collect(func(int64) map[int]float64 { return map[int]float64{1: math.NaN()} })
	p := func(in stream.Keyed[int64, int64]) stream.Stream[string] {
		bad := stream.NewTag[stream.Failure[int64]]("bad")
		sessions := stream.Aggregate(in, "ratios", window.Session(time.Second), ratios,
			func(int64, window.Span, []map[int]float64) string { return "" }, stream.FailuresTo(bad))
		return stream.Map(stream.SideOutput(sessions, bad), func(f stream.Failure[int64]) string { return fmt.Sprint(f) })
	}
	wantLines(t, deploy(t, t.TempDir(), p, []int64{1}))
	wantParts(t, fmt.Sprint(deploy(t, t.TempDir(), p, []int64{1}, inForm("json"))), "NaN", "state.json-form=exact")
}
