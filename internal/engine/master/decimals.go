package master

import (
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/jobcontext"
)

// decimalNotes warns if the configuration selects another form of Debezium's decimals than the state has. Only the
// records show which string fields get a decimal.
func decimalNotes(r *worker.Restored, g *graph.Graph) (notes []change.Note) {
	stored := r.DecimalForm()
	for _, n := range g.Nodes {
		if n.Decimals == nil || r.Operator(n.ID) == nil {
			continue
		}
		changesForm := n.Decimals.Form != "" && n.Decimals.Form != stored
		if fields := strings.Join(n.Decimals.Fields(), ", "); changesForm && fields != "" {
			notes = append(notes, change.Warning.Notef("source %q: if Debezium writes a decimal for a string field (%s), the field now gets %s, "+
				"but the stored rows keep %s until they change; set %s=%[4]s, or read the topic again with --fresh",
				n.ID, fields, n.Decimals.Form, stored, jobcontext.DecimalFormKey))
		}
	}
	return notes
}
