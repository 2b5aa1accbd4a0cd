package graph

// Rows is whether and how an operator emits the rows of a table. Their consumers accept repeated rows.
type Rows uint8

const (
	// NoRows is the default.
	NoRows Rows = iota
	// DerivedRows is an operator that repeats its rows when its inputs repeat theirs.
	DerivedRows
	// StoredRows is an operator that repeats its rows from its state; see stage.Restore.RepeatRows.
	StoredRows
)

// TableInputs returns the nearest operators with state whose rows the node stores.
func (n *Node) TableInputs() (inputs []*Node) {
	for _, e := range n.Inputs {
		if from := e.From; n.Stateful && from.Rows != NoRows {
			for !from.Stateful {
				from = from.Inputs[0].From
			}
			inputs = append(inputs, from)
		}
	}
	return inputs
}
