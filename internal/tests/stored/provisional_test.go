//go:build long && !race

package stored

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// A standby checks the later checkpoints of an attempt only after such a report.
func TestRestoreCheckReportsAProvisionalAnswer(t *testing.T) {
	j := stream.NewJob("test")
	stream.To(storedShapes(j, jobtest.NewGate()), "out", collect.New[string]())
	g := must(j.Build())
	stored := file.New(golden.Copy(t, "testdata/shapes-19700012", nil))
	operator := func(m *snapshot.Metadata, id string) *snapshot.Operator {
		return &m.Operators[slices.IndexFunc(m.Operators, func(op snapshot.Operator) bool { return op.ID == id })]
	}
	for name, c := range map[string]struct {
		change               func(*snapshot.Metadata)
		refused, provisional bool
	}{
		"the same job":       {func(*snapshot.Metadata) {}, false, false},
		"a removed operator": {func(m *snapshot.Metadata) { operator(m, "distinct").ID = "old" }, true, false},
		"a newer release":    {func(m *snapshot.Metadata) { m.Release = snapshot.Release + 1 }, true, false},
		"a removed source without state": {func(m *snapshot.Metadata) {
			m.Operators = append(m.Operators, snapshot.Operator{ID: "old", SplitFormat: operator(m, "in").SplitFormat})
		}, false, true},
		"an unreadable split": {func(m *snapshot.Metadata) {
			operator(m, "in").Subtasks[0].Splits = [][]byte{{0xff}}
		}, true, true},
		"another version of the splits": {func(m *snapshot.Metadata) {
			operator(m, "in").SplitFormat.Version++
		}, false, true},
		"another version of the enumerator": {func(m *snapshot.Metadata) {
			operator(m, "in").EnumeratorFormat.Version++
		}, false, true},
	} {
		m := must(snapshot.Load(t.Context(), stored, "heap"))
		c.change(m)
		provisional := false
		o := master.PlanOptions{Parallelism: 1}
		o.OnProvisional = func() { provisional = true }
		_, _, err := master.Plan(g, m, o, slog.New(slog.DiscardHandler))
		if refused := err != nil; refused != c.refused || provisional != c.provisional {
			t.Errorf("%s: the answer is %v, and provisional: %t", name, err, provisional)
		}
	}
}
