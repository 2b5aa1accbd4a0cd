package observe

import (
	"slices"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// calls combines the reports of the operators by call. It returns nil if that would only repeat them.
func (i interval) calls(s State, operators []rest.OperatorReport) (docs []rest.CallReport) {
	calls := s.Plan.ByCall()
	if !slices.ContainsFunc(calls, func(c *graph.Call) bool { return len(c.Parts) > 1 || c.Main.CountsRows }) {
		return nil
	}
	byID := make(map[string]*rest.OperatorReport, len(operators))
	for k := range operators {
		byID[operators[k].ID] = &operators[k]
	}
	for _, c := range calls {
		main, output := byID[c.Main.ID], byID[c.Output.ID]
		doc := rest.CallReport{Rows: i.to.rowsOf(c), OperatorReport: rest.OperatorReport{
			ID: c.ID, Name: main.Name, Kind: main.Kind, Role: main.Role, Site: main.Site,
			Stage: output.Stage, RecordsIn: i.to.inputOf(c), RecordsOut: output.RecordsOut, RateOut: output.RateOut,
		}}
		doc.Outcomes = s.callBalance(c)
		doc.RateIn = i.rate(i.from.inputOf(c), doc.RecordsIn)
		for _, n := range c.Parts {
			addPart(&doc, byID[n.ID])
		}
		doc.WatermarkLag = lag(i.to.at, doc.Watermark)
		docs = append(docs, doc)
	}
	return docs
}

func addPart(c *rest.CallReport, o *rest.OperatorReport) {
	c.Operators = append(c.Operators, o.ID)
	c.RecordsLate += o.RecordsLate
	c.RecordsSkipped += o.RecordsSkipped
	c.Watermark = lowest(c.Watermark, o.Watermark)
	if o.StateBytes != nil {
		c.StateBytes = sum(c.StateBytes, *o.StateBytes)
	}
	if o.MemoryBytes != nil {
		c.MemoryBytes = sum(c.MemoryBytes, *o.MemoryBytes)
	}
}

// inputOf returns the number of records that have entered a call from other calls.
func (r *reading) inputOf(c *graph.Call) (records int64) {
	for _, n := range c.Parts {
		for port, in := range n.Inputs {
			if in.From.CallID() != c.ID {
				records += r.edges[edge{in, n, port}.id()]
			}
		}
	}
	return records
}

// rowsOf returns the number of rows of a call, or nil if it counts none or if a subtask may not have
// restored its share yet.
func (r *reading) rowsOf(c *graph.Call) (rows *int64) {
	for _, n := range c.Parts {
		if o, running := r.operators[n.ID]; n.CountsRows && running && r.opening == "" {
			rows = sum(rows, o.tableRows)
		}
	}
	if rows != nil {
		*rows = max(*rows, 0) // The subtasks are read one after another.
	}
	return rows
}
