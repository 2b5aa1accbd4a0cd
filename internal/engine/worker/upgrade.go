package worker

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file derives from the job's graph what the snapshots of earlier releases lack. The rest of the restore reads
// the results, and treats all snapshots alike. What needs no graph is in upgrade.go of package snapshot.

// upgradedOperator holds the members of a stored operator that an earlier release may lack, or their replacements.
type upgradedOperator struct {
	table snapshot.Table
	// published combines the subtasks of a sink.
	published snapshot.Published
	// lacksZones is true if the operator has stored source rows whose times may have lost their zones.
	lacksZones bool
	// legacyKeys is jobcontext.ForReader.LegacyKeys.
	legacyKeys bool
}

// upgrade sets r.upgraded and r.decimalForm. It needs r.ops.
func (r *Restored) upgrade(g *graph.Graph) {
	r.upgraded = map[string]upgradedOperator{}
	job := storedJobOf(r.meta.Metadata)
	for _, n := range g.Nodes {
		op := r.ops[n.ID]
		if op == nil {
			continue
		}
		u := upgradedOperator{
			table:      job.storedTable(n, op),
			lacksZones: lacksZones(n, op),
			legacyKeys: n.Decimals != nil && !op.KeysChecked,
		}
		if n.Role == graph.Sink {
			u.published = storedPublished(n, r.meta)
		}
		r.upgraded[n.ID] = u
	}
	r.decimalForm = r.findDecimalForm(g)
}

func (r *Restored) findDecimalForm(g *graph.Graph) string {
	for _, op := range r.meta.Operators {
		if op.DecimalForm != "" {
			return op.DecimalForm
		}
	}
	resumes := slices.ContainsFunc(g.Nodes, func(n *graph.Node) bool { return n.Decimals != nil && r.ops[n.ID] != nil })
	if resumes && r.meta.Legacy.Base64Decimals {
		return jobcontext.DecimalBase64
	}
	return jobcontext.DecimalDigits
}

// storedJob is what the operators of a snapshot show about the job that has written it.
type storedJob struct {
	// hasRevisions and setsAside are true if any operator has a revision, or holds records that were set aside.
	hasRevisions, setsAside bool
}

func storedJobOf(m *snapshot.Metadata) (j storedJob) {
	for i := range m.Operators {
		j.hasRevisions = j.hasRevisions || m.Operators[i].Revision != ""
		j.setsAside = j.setsAside || m.Operators[i].Kind == graph.SetAsideKind
	}
	return j
}

// storedTable returns op.Table, or its replacement for a snapshot up to d5441e0d.
func (j storedJob) storedTable(n *graph.Node, op *snapshot.Operator) (t snapshot.Table) {
	if op.Table != nil {
		return *op.Table
	}
	for _, state := range op.States {
		if judge := n.Storage.LossIn[state.Name]; judge != nil {
			t.Loss = t.Loss.Worse(judge(state.Format))
		}
	}
	// A release with revisions has computed its tables from such rows at each deployment, so its results already
	// lack the zones.
	if lacksZones(n, op) && !j.hasRevisions && t.Loss.Cause == "" {
		t.Loss.Cause = "times were stored without their zones"
	}
	if j.setsAside {
		t.SetAside = snapshot.UnknownSetAside
	}
	return t
}

// lacksZones reports whether a release up to d5441e0d has stored source rows whose times may have had zones. The
// times of a table that can be reloaded are in UTC.
func lacksZones(n *graph.Node, op *snapshot.Operator) bool {
	return op.Table == nil && n.Storage.HasTime && n.BeginsTable() && n.Storage.Reloadable == ""
}

// storedPublished returns the measurements of a sink. If the snapshot lacks them, Newest is an upper bound.
func storedPublished(sink *graph.Node, m snapshot.Index) snapshot.Published {
	op := m.Operator(sink.ID)
	p, measured := op.Published()
	if !measured && op.Kind == sink.Kind {
		p.Newest = newestBound(sink, m, map[*graph.Node]bool{})
	}
	return p
}

// newestBound returns an upper bound of the event times that n had emitted, for a snapshot of an
// earlier release. A source is assumed to emit no time in the future. The bound leaves out the
// nodes in seen.
func newestBound(n *graph.Node, m snapshot.Index, seen map[*graph.Node]bool) int64 {
	bound := int64(math.MinInt64)
	if seen[n] {
		return bound
	}
	seen[n] = true
	switch w := n.Windows; {
	case n.Role == graph.Source:
		return m.Triggered
	case w != nil && w.Triggered: // An early result has the time of its window's end.
		bound = m.Triggered + w.Assigner.Spec().Gap
		for span := range w.Assigner.Windows(m.Triggered) {
			bound = span.End - 1
		}
	case w != nil && w.Assigner.Spec().EventTime():
		for _, s := range m.Operator(n.ID).Subtasks {
			if s.Watermark != nil {
				bound = max(bound, lastFired(w.Assigner, *s.Watermark))
			}
		}
	default:
		for _, e := range n.Inputs {
			bound = max(bound, newestBound(e.From, m, seen))
		}
	}
	return bound
}

// lastFired returns an upper bound of the event times of the windows that a watermark has fired.
func lastFired(windows windowkind.Assigner, watermark int64) int64 {
	if slice, ok := windows.Slice(watermark + 1); ok {
		return slice.Start - 1
	}
	return watermark
}
