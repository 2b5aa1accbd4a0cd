package tables

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Grouping is the declaration of table.GroupBy.
type Grouping struct {
	In     *Table
	Result *Type
	// Members bring the rows of In to their groups.
	Members *Envelopes
	// Group calls the function of the user, and assigns the group to *to.
	Group func(row, to erased.Ref)
	// Aggregator is nil if the user has given none.
	Aggregator *Aggregator
}

// needsTree reports whether a result may have to come from a tree of partial accumulators.
func (g *Grouping) needsTree() bool {
	return g.Aggregator == nil || !g.Aggregator.retractable.IsInvertible()
}

// GroupBy adds two operators. groupsOp sends each row to its group, and aggregateOp keeps the groups.
func GroupBy(c *declare.Call, g *Grouping) *Table {
	var kind string
	c.Require(g.Aggregator != nil, "the aggregator")
	if g.Aggregator != nil {
		c.Check(g.Aggregator.prepare())
		if c.Valid() {
			kind = g.Aggregator.Given.Kind()
		}
	}
	groups := c.Helper("groups", c.In[0])
	fuse(groups, g.In)
	groups.Rows = graph.DerivedRows
	members := addKeyed(groups, g.Members.records(), func() logic { return &groupsOp{Grouping: g} })

	c.SetInputs(g.Members.input(members, g.Members.address))
	c.Describe("aggregate", kind)
	if g.Aggregator == nil || !g.Aggregator.retractable.NeedsBag() {
		c.Retired = []string{distinctState}
	}
	if !g.needsTree() {
		c.Retired = append(c.Retired, partialsState, staleState)
	}
	stored := rowOptions(c, g.In.Type)
	trackLoss(c, c, "rows", g.In.Type) // New rows need no check, because the aggregator sees them only as they are stored.
	rereads := !isFlat(g.In.Value.Reflect) || c.HasRecordCodec(g.In.Value.Reflect)
	return addTable(c, g.Result, func() logic { return &aggregateOp{Grouping: g, kind: kind, stored: stored, rereads: rereads} })
}

// groupsOp remembers the group of each row, and deletes a row that moves from its old group.
type groupsOp struct {
	*Grouping
	k       *keyed
	members output
	group   storedKey
	// to is the group of the current row.
	to erased.Ref
}

func (o *groupsOp) bind(k *keyed) {
	o.k = k
	o.members = newOutput(k.Main, o.In.Type, o.Members)
	o.to = o.Members.address.NewPadded()
	o.group = newStoredKey(k.Registry, "group", o.Members.address)
	k.In[0].Receive = k.changes(o.In.Type, o.apply)
}

func (o *groupsOp) apply(in change, _ uint32) error {
	var to erased.Ref // stays nil if the row is deleted or set aside
	if !in.value.IsNil() {
		err := o.k.Context.Try(func() (err error) {
			// The aggregator is tried here, where the row can still be set aside.
			o.Group(in.value, o.to)
			if o.k.Context.Diverts() {
				err = o.Aggregator.try(in.value)
			}
			if err == nil {
				to = o.to
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	grouped, stays, err := o.group.compare(to)
	if err != nil {
		return err
	}
	if grouped && !stays {
		o.send(o.group.old, change{key: in.key})
	}
	if to.IsNil() {
		return o.group.Clear()
	}
	o.send(to, in)
	if stays {
		return nil
	}
	return o.group.Set(to)
}

func (o *groupsOp) send(group erased.Ref, c change) {
	o.Members.address.Set(o.members.address, group)
	o.members.send(c, 0)
}
