package graph

// A rebalance sends consecutive batches to different subtasks, and the later one may arrive first. This file decides
// where a plan must avoid that. A program that calls Rebalance itself has accepted it.

// orderNeed is how results depend on the order of some records. A higher value is a stronger need.
type orderNeed uint8

const (
	// orderIgnored means that no result depends on the order, or that the program gives it up.
	orderIgnored orderNeed = iota
	// orderUnknown means that the records reach a sink whose keys, if it has any, are not known.
	orderUnknown
	// orderUsed means that they reach a keyed operator, a broadcast state or a watermark strategy.
	orderUsed
	// lastWins means that they reach an operator or a sink in which a record replaces the previous one of its key.
	lastWins
)

// orderUse is the strongest need for the order of some records, and the node that has it.
type orderUse struct {
	need orderNeed
	by   *Node
}

// keyOrder holds the use of the order of each node's results.
type keyOrder map[*Node]orderUse

func keyOrderOf(nodes []*Node) keyOrder {
	o := keyOrder{}
	for i := len(nodes) - 1; i >= 0; i-- { // Consumers come first.
		n := nodes[i]
		for _, e := range n.Inputs {
			if use := o.useOf(n, e); use.need > o[e.From].need {
				o[e.From] = use
			}
		}
	}
	return o
}

// useOf returns the use of the order of the records on an edge into n.
func (o keyOrder) useOf(n *Node, e Edge) orderUse {
	selectsSubtask := e.Partition == Hash || e.Partition == Custom
	switch {
	case e.Partition == Rebalance, n.Kind == SetAsideKind, n.ignoresOrder():
		return orderUse{need: orderIgnored}
	case n.keepsLastRecord(e):
		return orderUse{lastWins, n}
	case n.Keyed:
		// The results follow from the operator's state. Whether a later sink is right depends on its function.
		return orderUse{orderUsed, n}
	case n.Asynchronous && !n.Calls.Ordered && !selectsSubtask:
		return orderUse{need: orderIgnored}
	}
	own := orderUse{by: n}
	switch {
	case selectsSubtask, e.Second, n.ReplacesEventTime():
		own.need = orderUsed
	case n.Role == Sink, n.Stateful:
		own.need = orderUnknown
	}
	if later := o[n]; later.need > own.need {
		return later
	}
	return own
}

// ignoresOrder reports whether n has event-time windows whose results are the same for each order of their records.
func (n *Node) ignoresOrder() bool {
	w := n.Windows
	return w != nil && w.Commutative && !w.Triggered && !w.KeepsLatest && n.EventTime == UsesEventTime
}

// keepsLastRecord reports whether a record on an edge into n replaces the previous one of its key.
func (n *Node) keepsLastRecord(e Edge) bool {
	switch n.Kind {
	case "table":
		return true
	case "latest-join":
		return e.Second
	}
	return n.NeedsKeyOrder || n.Windows != nil && n.Windows.KeepsLatest
}

// follows reports whether n adapts its parallelism to the producer of an edge.
func (o keyOrder) follows(n *Node, e Edge) bool {
	if e.Partition != Forward || n.Keyed {
		return false
	}
	need := o.useOf(n, e).need
	if n.Parallelism == e.From.Parallelism {
		// The program connects the two subtask by subtask, so it may rely on the order in ways that are not known.
		return need >= orderUnknown
	}
	return n.Parallelism == 0 && need >= orderUsed
}

// parallelism returns the number of subtasks of n. own is that number if the order does not matter, and of returns it
// for the producers.
func (o keyOrder) parallelism(n *Node, own int, of func(*Node) int) int {
	widest := 0
	uniform := true
	for _, e := range n.Inputs {
		follows := o.follows(n, e)
		if follows {
			widest = max(widest, of(e.From))
		}
		uniform = uniform && follows && of(e.From) == of(n.Inputs[0].From)
	}
	switch {
	case widest == 0:
		return own
	case uniform:
		return widest
	}
	// Some edges are Pinned. Further subtasks would get no records, and a task of a cluster can run several subtasks of
	// a stage only if all their edges are Forward.
	return min(own, widest)
}

// partition returns CrossEdge.Partition for an edge into n between stages of these parallelisms.
func (o keyOrder) partition(n *Node, e Edge, from, to int) Partition {
	if e.Partition != Forward || from == to {
		return e.Partition
	}
	need := o.useOf(n, e).need
	usesAllSubtasks := from > to
	mustKeepOrder := o.follows(n, e) || need == lastWins || need == orderUsed && usesAllSubtasks
	if mustKeepOrder && to > 1 {
		return Pinned
	}
	return Rebalance
}

// checkParallelism refuses an operator that sets more subtasks than it can use without making an older record win.
func (o keyOrder) checkParallelism(v *validation, e CrossEdge) {
	n := e.Consumer
	use := o.useOf(n, e.Edge)
	spreads := e.Edge.Partition == Forward && e.To.Parallelism > e.From.Parallelism
	if !spreads || n.Parallelism == 0 || use.need != lastWins {
		return
	}
	remedy := "remove the option"
	if n == use.by {
		remedy += ", or feed the sink with stream.KeyedTo"
	}
	v.at(n, "Parallelism(%d) spreads the records of a key, because its input %q has the parallelism %d, so an older record "+
		"could replace a newer one in %s %q; %s, or call stream.Rebalance before it if the order does not matter",
		n.Parallelism, e.Producer.Label(), e.From.Parallelism, kind(use.by), use.by.Label(), remedy)
}
