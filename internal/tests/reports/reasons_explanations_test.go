//go:build long

package reports

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

func TestEachBalanceExplainsItsDifference(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := startEmbedded(t, buildGraph(t, func(j *stream.Job) {
			in := generatedEvents(j, "in", inputSize, numbered("k"))
			toReportingSink(stream.TryFilter(in, func(e event) (bool, error) { return e.At < 5, nil }, stream.ID("early")), "early-out")
			sumInWindows(stream.Map(in, func(e event) event { return event{At: e.At} }), "sum", window.Tumbling(time.Hour), 1)
			rows := table.Latest(byKey(in), "rows")
			joined := table.JoinOn(rows, rows, "joined", func(e event) (string, bool) { return e.Key, true }, firstOf)
			groups := table.GroupBy(joined, "groups", func(event) int { return 0 }, agg.Count[event]())
			table.Serve(rows, "served", nil)
			table.To(groups, "written", connector.Discard[table.Upsert[int, int64]]())
		}))
		j.finish()
		r := j.report()
		calls := observe.ByCall(&r)
		for _, o := range slices.Concat(r.Operators, calls) {
			if (o.Outcomes.Explanation == "") != (o.Role == string(graph.Source)) {
				t.Errorf("the %s %s has the explanation %q", o.Kind, o.ID, o.Outcomes.Explanation)
			}
		}
		text := strings.Join(strings.Fields(strings.Join(observe.BalanceLines(calls), " | ")), " ")
		for _, want := range []string{
			"early 20 in, 5 out, 15 filtered out | early-out",
			"sum 20 in, 1 out | Out counts the results of windows.",
			"served 20 in, 0 out | A served table has no output.",
		} {
			if !strings.Contains(text, want) {
				t.Errorf("the balances lack %q: %s", want, text)
			}
		}
	})
}
