package graph

import (
	"cmp"
	"slices"
)

// EventTime is the part that a node plays in event time.
type EventTime uint8

const (
	// PassesEventTime is a node that neither makes nor needs watermarks.
	PassesEventTime EventTime = iota
	// UsesEventTime is an operator with windows or event timers.
	UsesEventTime
	// MakesWatermarks is a source with a watermark strategy. This value and the following ones also apply to an
	// operator with a strategy; see Node.ReplacesEventTime.
	MakesWatermarks
	// HoldsUntilEnd is a bounded source without watermarks.
	HoldsUntilEnd
	// HoldsForever is an unbounded source without watermarks.
	HoldsForever
	// NoEventTime is a source that takes no part in event time.
	NoEventTime
)

// Sources returns the sources upstream of the node, each once.
func (n *Node) Sources() []*Node { return n.sources(nil) }

// sources does not follow the second input of a node for which firstOnly returns true. firstOnly may be nil.
func (n *Node) sources(firstOnly func(*Node) bool) []*Node {
	var sources []*Node
	seen := map[*Node]bool{}
	var visit func(*Node)
	visit = func(n *Node) {
		if n == nil || seen[n] {
			return
		}
		seen[n] = true
		if n.Role == Source {
			sources = append(sources, n)
		}
		for _, e := range n.Inputs {
			if !e.Second || firstOnly == nil || !firstOnly(n) {
				visit(e.From)
			}
		}
	}
	visit(n)
	return sources
}

// afterRetries refuses each first operator that needs event time after an operator with Calls.RetriesLater.
func (v *validation) afterRetries(nodes []*Node) {
	// postponed has the asynchronous operator for each node whose results can be any time behind its watermark.
	postponed := map[*Node]*Node{}
	for _, n := range nodes {
		var call *Node
		for _, e := range n.Inputs {
			call = cmp.Or(call, postponed[e.From])
		}
		switch {
		case n.Calls.RetriesLater:
			postponed[n] = n
		case call == nil, n.ReplacesEventTime() && n.AssignsTimestamps:
		case n.usesWatermarks():
			v.at(n, "it needs event time, but the records that wait for a retry in operator %q (%s) do not hold back "+
				"event time, so their results would be late; move it before that call, or give the results the time of "+
				"the call with stream.AssignEventTime", call.Label(), site(call))
		default:
			postponed[n] = call
		}
	}
}

// eventTime refuses an operator for which every record would be late, or whose event time can never advance.
func (v *validation) eventTime(n *Node) {
	if n.EventTime != UsesEventTime {
		return
	}
	origins := n.TimeOrigins()
	takesPart := func(s *Node) bool { return s.EventTime != NoEventTime }
	if len(origins) > 0 && !slices.ContainsFunc(origins, takesPart) {
		v.at(n, "it has windows or event timers, but all its sources use watermark.NoEventTime: give %s a strategy such as watermark.Bounded", origins[0].DescribeOrigin())
	}
	if n.Intended || n.Windows != nil && n.Windows.FiresAlone {
		return
	}
	for _, s := range origins {
		if s.EventTime == HoldsForever {
			v.at(n, "its windows and event timers never fire, because %s. If they are meant to fire only when the job is "+
				"drained, pass it stream.Intended()", whyNoWatermarks(s))
		}
	}
}

// whyNoWatermarks describes a time origin with HoldsForever, and names the remedy.
func whyNoWatermarks(s *Node) string {
	origin := s.DescribeOrigin() + " (" + site(s) + ")"
	if s.ReplacesEventTime() {
		return "the strategy of " + origin + " makes no watermarks; begin the strategy with watermark.Bounded, Monotonous or Custom"
	}
	return origin + " is unbounded and makes no watermarks; add watermark.Bounded(5*time.Second, eventTimeOfRecord) " +
		"as the last argument of stream.From, or watermark.NoEventTime[T]() if the source takes no part in event time"
}
