package graph

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// This file finds aggregates over results that share records: those of overlapping windows, and running results.
// The functions of the user are opaque, so a job that could well be right as written gets no warning.

// runningKinds are the kinds of operators whose result replaces the previous result of its key.
var runningKinds = []string{"running-aggregate", "running-top", "reduce"}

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

// overlapWarnings names the aggregates that count a record again in each of the results that have a property.
func (g *Graph) overlapWarnings(shareRecords func(results) bool) (warnings []string) {
	for _, n := range g.Nodes {
		if n.Aggregator == "" {
			continue
		}
		for _, from := range inputsThat(shareRecords, n, map[results]bool{}) {
			if from.areMiscountedBy(n) && !from.areSeparatedBy(n) && from.allReach(n) {
				warnings = append(warnings, fmt.Sprintf("%s: %s %q %s", site(n), kind(n), n.Label(), from.overlaps(n)))
			}
		}
	}
	return warnings
}

// allReach reports whether the results have a path to a node on which no operator can drop any. A filter may pass only
// one result of each key, such as the first total above a limit or the last result of a cumulative window.
func (r results) allReach(to *Node) bool {
	return slices.ContainsFunc(to.Inputs, func(e Edge) bool {
		passesAll := e.Tag == "" && (e.From.Kind == "map" || e.From.Asynchronous)
		return r == results{e.From, e.Tag} || passesAll && r.allReach(e.From)
	})
}

// overlap reports whether the output has the results of windows that share records.
func (r results) overlap() bool { return r.areOfWindows() && r.Windows.overlap() }

func (w *Windows) overlap() bool {
	spec := w.Assigner.Spec()
	return w.Assigner.Size() > w.Assigner.Slide() || spec.Length > spec.Step
}

// areRunning reports whether each result of the output replaces the previous result of its key.
func (r results) areRunning() bool { return r.tag == "" && slices.Contains(runningKinds, r.Kind) }

// areMiscountedBy reports whether the aggregator of a node is wrong if it receives several results of one key.
func (r results) areMiscountedBy(to *Node) bool {
	switch {
	// The function of Reduce need not accumulate: it may fill in missing fields. Only a ranking lists a key twice anyway.
	case r.Kind == "reduce" && !rankingKind.MatchString(to.Aggregator):
		return false
	case sumKind.MatchString(to.Aggregator): // Whatever the key is, a record is in several of the summands.
		return true
	case rankingKind.MatchString(to.Aggregator): // A ranking within one key lists the peaks of that key.
		return !hasSameKeys(r.Node, to)
	case !statisticKind.MatchString(to.Aggregator) || keyType(r.Node) == keyType(to):
		return false // The average or the number of the results of one key is a common statistic.
	}
	// So is that of all moving results in a longer period, such as the alerts of an hour. The mistake is to
	// repeat the overlapping windows.
	return r.areRunning() || to.Windows != nil && to.Windows.overlap()
}

// areSeparatedBy reports whether the windows or the keys of a node can keep the results of one key apart.
func (r results) areSeparatedBy(to *Node) bool {
	if to.Windows != nil && to.Windows.length() > 0 && to.Windows.length() <= r.interval() {
		return true
	}
	// A key with the end of the window gives each window its own aggregate.
	return r.areOfWindows() && r.interval() > 0 && !hasSameKeys(r.Node, to) && canHoldTime(keyType(to))
}

// interval returns the time between two results of a key, or 0 if they have no fixed times.
func (r results) interval() (shortest time.Duration) {
	if r.Windows != nil {
		if r.Windows.Assigner.Spec().Calendar() {
			return r.Windows.length()
		}
		return time.Duration(r.Windows.Assigner.Slide()) * time.Millisecond
	}
	// A running result has the time of its record, which may be the result of a window.
	for i, from := range inputsThat(results.areOfWindows, r.Node, map[results]bool{}) {
		if i == 0 || from.interval() < shortest {
			shortest = from.interval()
		}
	}
	return shortest
}

// length returns the length of the longest window, apart from changes of the clocks, or 0 if there is no limit.
func (w *Windows) length() time.Duration {
	const day = 24 * time.Hour
	switch w.Assigner.Spec().Kind {
	case windowkind.Days:
		return day
	case windowkind.Weeks:
		return 7 * day
	case windowkind.Months:
		return 31 * day
	}
	return time.Duration(w.Assigner.Size()) * time.Millisecond
}

// overlaps says why an aggregate counts a record several times, and names the remedy.
func (r results) overlaps(to *Node) string {
	const latest = "keep the latest result of each key with table.Latest, and aggregate that table with table.GroupBy"
	if r.areRunning() {
		return fmt.Sprintf("counts every result of %q, although each replaces the previous result of its key; %s",
			r.Label(), latest)
	}
	remedy := latest
	if hasEventTimeWindows(r.Node) {
		remedy = fmt.Sprintf("aggregate them in tumbling windows of %v, which hold one result of each key, "+
			"or give %q windows that do not overlap", r.interval(), r.Label())
	}
	return fmt.Sprintf("counts several results of each key of %q, whose windows overlap; %s", r.Label(), remedy)
}

// keyType returns the type of the keys of a node, or nil.
func keyType(n *Node) reflect.Type {
	if n.KeyFunction == nil {
		return nil
	}
	return reflect.TypeOf(n.KeyFunction).Out(0)
}

// hasSameKeys reports whether two nodes have the same key function, or both have no keys. It takes two closures of
// one function literal for the same function, which can only omit a warning.
func hasSameKeys(a, b *Node) bool {
	if t := keyType(a); t == nil || t != keyType(b) {
		return false
	}
	return keyType(a).Size() == 0 || reflect.ValueOf(a.KeyFunction).Pointer() == reflect.ValueOf(b.KeyFunction).Pointer()
}

// canHoldTime reports whether a type has an int64, as a bound of a window.Span is.
func canHoldTime(t reflect.Type) bool {
	switch {
	case t == nil:
		return false
	case t.Kind() == reflect.Array:
		return canHoldTime(t.Elem())
	case t.Kind() == reflect.Struct:
		holdsTime := func(f reflect.StructField) bool { return canHoldTime(f.Type) }
		return slices.ContainsFunc(reflect.VisibleFields(t), holdsTime)
	}
	return t.Kind() == reflect.Int64
}
