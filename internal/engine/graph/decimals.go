package graph

// Decimals describes a source that may read the decimals of Debezium; see jobcontext.Decimals.
type Decimals struct {
	// Fields names the string fields that could get a decimal. A source that wraps another source may name none.
	Fields func() []string
	// Form is empty unless the configuration selects a form.
	Form string
}

// SetDecimalForm sets Decimals.Form for all sources.
func (g *Graph) SetDecimalForm(form string) {
	for _, n := range g.Nodes {
		if n.Decimals != nil {
			n.Decimals.Form = form
		}
	}
}
