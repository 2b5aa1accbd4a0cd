//go:build long

package stored

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// remember shows the hidden field, which only the exact form keeps.
func remember(a *Account, n int64) string {
	a.Alerts = append(a.Alerts, fmt.Sprint(n))
	a.ByDay = map[int]int64{1: a.ByDay[1] + n}
	return fmt.Sprint(a.Alerts, a.ByDay[1])
}

// storedInJSONForm returns a savepoint of updating(remember) after the record 1, from a job with state.json-form=json.
func storedInJSONForm(t *testing.T) string { return golden.Copy(t, "testdata/json-form", nil) }

func checkNotes(t *testing.T, path string, newStep func(*state.Registry) step) []string {
	j := stream.NewJob("test")
	scripted(processing(newStep), nil, jobtest.NewGate(), collect.New[string]())(j)
	c := must(local.CheckRestore(t.Context(), must(j.Build()), local.Options{RestorePath: path}))
	if len(c.Refusals) > 0 || slices.ContainsFunc(c.Notes, change.FailsStrictCheck) {
		t.Errorf("a strict check fails: %+v", c)
	}
	return c.Notes
}

func TestGoldenJSONFormIsConvertedWithOneWarning(t *testing.T) {
	const note = "it was stored as JSON, which drops the hidden field Account.Alerts"
	path, dir := storedInJSONForm(t), t.TempDir()
	wantParts(t, strings.Join(checkNotes(t, path, updating(remember)), "\n"), `operator "process": state "value": `+note, "codec.JSON[stored.Account]()")
	var first, second strings.Builder
	wantLines(t, deployProcess(t, dir, updating(remember), []int64{1, 2, 3}, runner.WithRestore(path), warningsTo(&first)), "[2] 3", "[2 3] 6")
	wantParts(t, first.String(), note)
	wantLines(t, deployProcess(t, dir, updating(remember), []int64{1, 2, 3, 4}, warningsTo(&second)), "[2 3 4] 10")
	if strings.Contains(second.String(), note) {
		t.Errorf("the second restore warns again:\n%s", &second)
	}
}

func TestGoldenJSONFormKeepsItsResultsWithAJSONCodec(t *testing.T) {
	path, newStep := storedInJSONForm(t), updating(remember, asJSON[Account]())
	wantLines(t, checkNotes(t, path, newStep))
	wantLines(t, deployProcess(t, t.TempDir(), newStep, []int64{1, 2, 3}, runner.WithRestore(path)), "[2] 3", "[3] 6")
}

// The tag also serves aggregators that take no codec, and state that a restore has already converted.
func TestGoldenJSONFormKeepsItsResultsWithAnOmittedField(t *testing.T) {
	type tagged struct {
		ByDay  map[int]int64
		Alerts []string `json:"-" avro:"-"`
	}
	newStep := updating(func(a *tagged, n int64) string { return remember((*Account)(a), n) })
	path := storedInJSONForm(t)
	wantLines(t, checkNotes(t, path, newStep))
	wantLines(t, deployProcess(t, t.TempDir(), newStep, []int64{1, 2, 3}, runner.WithRestore(path)), "[2] 3", "[3] 6")

	converted := t.TempDir()
	deployProcess(t, converted, updating(remember), []int64{1, 2}, runner.WithRestore(storedInJSONForm(t)))
	wantLines(t, deployProcess(t, converted, newStep, []int64{1, 2, 3, 4}), "[3] 6", "[4] 10")
}

func TestGoldenJSONFormIsReadByPackageSavepoint(t *testing.T) {
	var lines []string
	stored := must(savepoint.Open(t.Context(), storedInJSONForm(t)))
	expect.NoError(t, savepoint.Each(t.Context(), stored, "process", updating(remember), func(_ int64, s step) error {
		lines = append(lines, must(s(2)))
		return nil
	}))
	wantLines(t, lines, "[2] 3")
}

func TestRestoreNamesAnUnmarshalerThatItNoLongerCalls(t *testing.T) {
	dir := t.TempDir()
	deployProcess(t, dir, useQuota, []int64{5})
	var log strings.Builder
	used := updating(func(q *Quota, _ int64) string { return fmt.Sprint(q.Used) })
	wantLines(t, deployProcess(t, dir, used, []int64{5, 6}, warningsTo(&log)), "map[1:5]")
	wantParts(t, log.String(), "passes stored.Quota through its marshaling methods")
}

func TestAMigrationBetweenJSONTypesReadsStoredJSON(t *testing.T) {
	dir := t.TempDir()
	deployProcess(t, dir, useQuota, []int64{5})
	migrating := updating(remember, state.Migrate(func(q QuotaV1) (Account, error) { return Account{ByDay: q.Used}, nil }))
	wantLines(t, deployProcess(t, dir, migrating, []int64{5, 1}), "[1] 6")
	wantLines(t, deployProcess(t, dir, migrating, []int64{5, 1, 2}), "[1 2] 8")
}

func TestAMigrationReadsItsOldTypeWithAJSONCodec(t *testing.T) {
	dir := t.TempDir()
	deployProcess(t, dir, useQuota, []int64{5})
	toLimit := state.Migrate(func(q Quota) (int64, error) { return q.Limit, nil }, codec.JSON[Quota]())
	limits := updating(func(limit *int64, _ int64) string { return fmt.Sprint(*limit) }, toLimit)
	wantLines(t, deployProcess(t, dir, limits, []int64{5, 6}), "100")
}

func TestNestedAggregatorsKeepHiddenFields(t *testing.T) {
	type result struct{ Both agg.Both[[]Account, int64] }
	accounts := agg.Collect(func(int64) Account { return Account{Alerts: []string{"hidden"}} })
	a := agg.Fields(agg.Into(func(r *result) *agg.Both[[]Account, int64] { return &r.Both }, agg.Pair(accounts, agg.Count[int64]())))
	p := func(in stream.Keyed[int64, int64]) stream.Stream[string] {
		return stream.RunningAggregate(in, "all", a, func(_ int64, r result) string { return fmt.Sprint(r.Both.First) })
	}
	dir := t.TempDir()
	deploy(t, dir, p, []int64{1})
	wantLines(t, deploy(t, dir, p, []int64{1, 2}), "[{map[] [hidden]} {map[] [hidden]}]")
}
