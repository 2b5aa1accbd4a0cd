package tables

import (
	"cmp"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
)

// Table is a table.Table without its type parameters.
type Table struct {
	*Type
	rows        declare.Stream
	parallelism int
	origin      *origin
	// scattered is true if the changes of a key leave a subtask that need not own the key.
	scattered bool
	// mapped is nil unless the table is the result of Map. It is then the first table of the chain of such calls.
	mapped *Table
}

// keySource returns the same table for all tables that have the same keys because only calls of Map connect them.
func (t *Table) keySource() *Table { return cmp.Or(t.mapped, t) }

// origin is the operator that sets row.Inserted for a table.
type origin struct {
	// feedsInexactSink is true if the changes reach a sink that is not exactly-once. Such a sink can hold rows
	// of an earlier run that no operator knows, so it needs every deletion, and no row counts as inserted.
	feedsInexactSink bool
}

// Input returns t as the input of an operator without keys. t may be nil.
func (t *Table) Input() declare.Input {
	if t == nil {
		return declare.Input{}
	}
	return declare.Input{Stream: t.rows, Records: t.records()}
}

// ByKey is Input for an operator that has the keys of t.
func (t *Table) ByKey() declare.Input {
	in := t.Input()
	if t != nil {
		in.Keys, in.Edge = t.Key.keyed, t.edge
	}
	return in
}

// Require reports a function that is nil.
func Require(c *declare.Call, given bool) {
	if !given {
		c.Job.Failf(c.Site, "a function of the %s is nil", c.Kind)
	}
}

// fuse lets an operator, whose only input is t.ByKey, run in the stage of t.
func fuse(c *declare.Call, t *Table) { c.Inputs[0].InPlace = !t.scattered }

// rowOptions returns the options of a state that holds the rows of t.
func rowOptions(c *declare.Call, t *Type) []state.Option { return c.RowOptions(t.Value.Reflect) }

// addKeyed adds a keyed operator whose main output has the type out. sides are its other outputs.
func addKeyed(c *declare.Call, out *erased.Type, newLogic func() logic, sides ...declare.Side) declare.Stream {
	c.Check(c.In[0].Edge.Err())
	c.Keyed(out, func() operator.Stateful { return &keyed{logic: newLogic(), node: c.Node} })
	return add(c, sides...)
}

// add completes the declaration of an operator that has its factory.
func add(c *declare.Call, sides ...declare.Side) declare.Stream {
	f := c.Factory
	for _, s := range sides {
		c.Check(f.DeclareSide(s.Tag, s.Records))
	}
	f.CloseSides("the operators of tables have no side outputs")
	complete := "the table is complete only for the rows that change after the restore; start with --fresh to compute all rows"
	if c.Storage.Reloadable != "" {
		complete = "the source reloads the table if the field reads a column"
	}
	f.SetEvolution(operator.Evolution{Migration: operator.MigrateRecords, Complete: complete})
	if !c.Served {
		f.Reads = nil
	}
	setRevision(c)
	return c.Add()
}

// addTable is addKeyed for an operator that stores a table of the type t, or all that it follows from. The
// logic must set keyed.repeatRow.
func addTable(c *declare.Call, t *Type, newLogic func() logic) *Table {
	from := new(origin)
	c.Rows = graph.StoredRows
	rows := addKeyed(c, t.records(), func() logic { return emitting{newLogic(), t, from} })
	return &Table{Type: t, rows: rows, parallelism: c.Parallelism, origin: from}
}

// emitting prepares keyed.out for a logic.
type emitting struct {
	logic
	rows   *Type
	origin *origin
}

func (e emitting) bind(k *keyed) {
	k.out = newOutput(k.Main, e.rows, nil)
	k.marksInsertions = !e.origin.feedsInexactSink
	e.logic.bind(k)
}
