package worker

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// DecimalForm returns the form in which the restored state has the decimals of Debezium. r may be nil. All sources
// of a job share the form, so that a new table can be joined with the stored tables.
func (r *Restored) DecimalForm() string {
	if r == nil {
		return jobcontext.DecimalDigits
	}
	return r.decimalForm
}

// decimalsFor returns the zero value unless n is a source of upserts.
func (r *Restored) decimalsFor(n *graph.Node) jobcontext.Decimals {
	if n.Decimals == nil {
		return jobcontext.Decimals{}
	}
	return jobcontext.Decimals{Form: cmp.Or(n.Decimals.Form, r.DecimalForm())}
}

// hasLegacyKeys returns jobcontext.ForReader.LegacyKeys for a source. r may be nil.
func (r *Restored) hasLegacyKeys(n *graph.Node) bool {
	if r == nil || n.Decimals == nil {
		return false
	}
	op := r.ops[n.ID]
	return op != nil && !op.KeysChecked
}

func (r *Restored) findDecimalForm(g *graph.Graph) string {
	for _, op := range r.meta.Operators {
		if op.DecimalForm != "" {
			return op.DecimalForm
		}
	}
	resumes := slices.ContainsFunc(g.Nodes, func(n *graph.Node) bool { return n.Decimals != nil && r.ops[n.ID] != nil })
	if resumes && precedesDigits(r.meta.Metadata) {
		return jobcontext.DecimalBase64
	}
	return jobcontext.DecimalDigits
}

// precedesDigits reports whether 95935b5f or an earlier release has written a snapshot. The stored version is the
// last resort, because a job that is built with a checkout of Weir does not know the commit.
func precedesDigits(m *snapshot.Metadata) bool {
	for _, op := range m.Operators {
		if (op.Kind == "table" || op.Kind == "table-rows") && len(op.Subtasks) > 0 {
			return !slices.ContainsFunc(op.Subtasks[0].Lists, func(l snapshot.ListState) bool { return l.Name == "count" })
		}
	}
	return m.Kind != snapshot.Savepoint && m.Home == "" || strings.Contains(m.Weir, "95935b5f")
}
