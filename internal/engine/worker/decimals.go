package worker

import (
	"cmp"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/jobcontext"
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
