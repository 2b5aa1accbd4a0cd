//go:build long

package randomjobs

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/health"
)

// hasOneOutcome reports whether each record of a node's first input must have one result or one reason.
func (n node) hasOneOutcome() bool {
	innerTemporal := n.kind == "temporal join" && strings.HasPrefix(n.about, "left false")
	innerLatest := n.kind == "lookup" && strings.HasPrefix(n.about, "LatestJoin")
	return strings.HasPrefix(n.kind, "dedupe") || innerTemporal || innerLatest
}

// The plans lose their restarts, because a balance also counts the records that are read again.
func TestEachRecordHasOneResultOrOneReason(t *testing.T) {
	forPlans(t, *seeds, func(t *testing.T, p *plan) {
		if !slices.ContainsFunc(p.nodes, node.hasOneOutcome) {
			t.Skip("the plan has no such operator")
		}
		p.steps = slices.DeleteFunc(p.steps, func(s step) bool { return s.starts || s.name == "failure" })
		p.last = nil
		synctest.Test(t, func(t *testing.T) {
			j := newJob(p, virtualTimeout)
			live(t, j, &embeddedHost{t: t, job: j, lsmDir: t.TempDir()})
			reasons := (*j.reasons.Load())()
			for i, n := range p.nodes {
				if n.hasOneOutcome() {
					checkBalance(t, nodeID(i), j.outcome(i), reasons[nodeID(i)])
				}
			}
		})
	})
}

func checkBalance(t *testing.T, id string, o outcome, reasons health.Counts) {
	explained := -len(o.late[1]) // Late versions have a reason too.
	for _, n := range reasons {
		explained += int(n)
	}
	if in := len(o.in[0]) + len(o.late[0]); in != len(o.out)+explained {
		t.Errorf("%s: %d records have %d results and %d reasons: %v", id, in, len(o.out), explained, reasons)
	}
}
