package graph

import (
	"regexp"
	"slices"
)

// This file refuses the consumers that take a record several times, because it is in several results. refiring.go and
// overlap.go have the rules for each kind of such results. The functions of the user are opaque, so a job that could
// well be right as written is accepted.

// results is an output of a node.
type results struct {
	*Node
	tag string
}

// repetition is a way in which a record gets into several results.
type repetition struct {
	appliesTo func(results) bool
	// mistake says what a consumer of all such results gets wrong and names the remedy, or returns "".
	mistake func(from results, to *Node) string
}

var (
	refiring    = repetition{results.refire, results.refiringMistake}
	overlapping = repetition{results.overlap, results.overlapMistake}
	running     = repetition{results.areRunning, results.overlapMistake}
)

// These expressions find an aggregator in a Kind, also as a member of agg.Fields or agg.Pair. Snapshots store the
// Kind, so its syntax is stable. Repetitions do not change the other aggregators of package agg, such as a maximum,
// a last record or a ranking of one. A function of the user may handle them itself.
var (
	sumKind       = memberKind(`sum(-wrapping|-float)?([,) ]|$)`)
	rankingKind   = memberKind(`(ranking|top)\(([2-9]|\d\d+)[,)]`)
	statisticKind = memberKind(`(count|avg|variance)([,) ]|$)|quantile\(`)
)

// memberKind matches at the start of "KIND", of the members in "pair(KIND,KIND)", and in "fields(NAME: KIND LAYOUT)".
func memberKind(expr string) *regexp.Regexp { return regexp.MustCompile(`(^|[(,]|: )(` + expr + `)`) }

func (n *Node) sums() bool         { return sumKind.MatchString(n.Aggregator) }
func (n *Node) ranks() bool        { return rankingKind.MatchString(n.Aggregator) }
func (n *Node) hasStatistic() bool { return statisticKind.MatchString(n.Aggregator) }

// repeats refuses a node that is wrong for results of these kinds.
func (v *validation) repeats(n *Node, kinds ...repetition) {
	if n.Intended || n.Aggregator == "" && n.Role != Sink {
		return
	}
	for _, from := range unfilteredInputs(n) {
		for _, k := range kinds {
			if !k.appliesTo(from) {
				continue
			}
			if mistake := k.mistake(from, n); mistake != "" {
				v.at(n, "%s. If it is meant to take every result, pass it stream.Intended()", mistake)
			}
		}
	}
}

// unfilteredInputs returns the outputs that have a path to n on which no operator can drop a record, each once. A
// filter may pass only one result of each key, such as the first total above a limit, and an operator with state may
// remove the repetitions itself.
func unfilteredInputs(n *Node) []results {
	return upstream(n, func(from *Node) bool { return from.Kind == "map" || from.Asynchronous })
}

// upstream returns the outputs that reach n directly or through the main outputs of nodes that satisfy passes.
func upstream(n *Node, passes func(*Node) bool) (found []results) {
	var visit func(*Node)
	visit = func(n *Node) {
		for _, e := range n.Inputs {
			from := results{e.From, e.Tag}
			if e.From == nil || slices.Contains(found, from) {
				continue
			}
			found = append(found, from)
			if e.Tag == "" && passes(e.From) {
				visit(e.From)
			}
		}
	}
	visit(n)
	return found
}

// areOfWindows reports whether the output is the main one of a window operator.
func (r results) areOfWindows() bool { return r.Windows != nil && r.tag == "" }

// areOfAllFirings reports whether the output has the results of each firing of some windows.
func (r results) areOfAllFirings() bool { return r.areOfWindows() && !r.Windows.SelectsResults }

func hasEventTimeWindows(n *Node) bool {
	return n.Windows != nil && n.Windows.Assigner.Spec().EventTime()
}
