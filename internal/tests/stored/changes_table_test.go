//go:build long

package stored

import (
	"fmt"
	"maps"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// jobChange is one case of a row of the manual.
type jobChange struct {
	old, new jobVersion
	// steps are those of versionRun.play. A "|" marks the restore.
	steps string
	// want lists the results of the new job, and message is a part of its log or its refusal.
	want, message string
}

// documentedChanges returns the result of each row of the table of changes.
func documentedChanges(t *testing.T) map[string]string {
	page, err := os.ReadFile("../../../docs/reference/changes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| Change | Result | Details |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := map[string]string{}
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		rows[strings.TrimSpace(cells[1])] = strings.TrimSpace(cells[2])
	}
	return rows
}

func TestTableOfChanges(t *testing.T) {
	rows, cases := documentedChanges(t), map[string][]jobChange{}
	for _, group := range []map[string][]jobChange{
		jobChanges(), typeChanges(), aggregateChanges(), windowChanges(), resultChanges(), joinChanges(), sequenceChanges(),
	} {
		maps.Copy(cases, group)
	}
	for row := range cases {
		if rows[row] == "" {
			t.Errorf("the manual has no row %q", row)
		}
	}
	for row, result := range rows {
		if len(cases[row]) == 0 {
			t.Errorf("the row %q has no case", row)
		}
		for i, c := range cases[row] {
			for _, backend := range backends {
				t.Run(fmt.Sprint(row, "/", i, "/", backend), func(t *testing.T) {
					t.Parallel()
					c.test(t, result, backend)
				})
			}
		}
	}
}

// test applies the change. With the lsm backend, a rescale directly follows, which reuses the new files.
func (c jobChange) test(t *testing.T, result string, backend stream.StateBackend) {
	before, after, _ := strings.Cut(c.steps, "|")
	old := startVersion(t, c.old, streamtest.Backend(backend))
	old.play(before)
	r := startVersion(t, c.new, streamtest.Backend(backend), streamtest.From(old.Snapshot()))
	if result == "Refused" {
		expect.Error(t, r.Try(r.End), c.message)
		return
	}
	r.play("c1")
	if log := r.log.String(); resultIn(log) != result || !strings.Contains(log, c.message) {
		t.Errorf("want %s with %q, got the log:\n%s", result, c.message, log)
	}
	r.log.Reset()
	if backend == stream.LSM {
		r.Rescale(2)
	}
	r.play(after)
	if got := strings.Join(r.takeFrom(math.MinInt64), " "); got != c.want || resultIn(r.log.String()) != "Accepted" {
		t.Errorf("got %s, want %s and no further warning\n%s", got, c.want, &r.log)
	}
}

func resultIn(log string) string {
	switch {
	case strings.Contains(log, `level=WARN msg="restored state is dropped`):
		return "Warning"
	case strings.Contains(log, `level=WARN msg="results are incomplete`):
		return "Incomplete"
	}
	return "Accepted"
}

func TestMigrationPrecedesTheRulesOfAnAggregator(t *testing.T) {
	type oldAccumulator []byte
	reset := stream.MigrateAccumulator(func(oldAccumulator) ([]byte, error) { return nil, nil })
	one, two := agg.Fields(countField), agg.Fields(countField, sumField)
	jobChange{runningAggregate(one), runningAggregate(two, reset), "a5 | a2", "{1 2 []}@2", ""}.test(t, "Accepted", stream.Heap)
	jobChange{windowed(tumbling, one), windowed(tumbling, two, reset), "a5 | a2 w99", "{1 2 []}@99", ""}.test(t, "Accepted", stream.Heap)
}
