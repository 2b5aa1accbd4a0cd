package graph

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// This file has the rules for results that share records: those of overlapping windows, and running results; see
// repeats.go.

// runningKinds are the kinds of operators whose result replaces the previous result of its key.
var runningKinds = []string{"running-aggregate", "running-top", "reduce"}

// overlap reports whether the output has the results of windows that share records.
func (r results) overlap() bool {
	if !r.areOfAllFirings() {
		return false
	}
	w := r.Windows.Assigner
	return w.Size() > w.Slide() || w.Spec().Length > w.Spec().Step
}

// areRunning reports whether each result of the output replaces the previous result of its key.
func (r results) areRunning() bool { return r.tag == "" && slices.Contains(runningKinds, r.Kind) }

// areMiscountedBy reports whether the aggregator of a node is wrong if it receives several results of one key. Their
// number or their average is a common statistic.
func (r results) areMiscountedBy(to *Node) bool {
	// Whatever the key is, a record is in several of the summands. But the function of Reduce need not accumulate: it
	// may fill in missing fields.
	sumsAgain := to.sums() && r.Kind != "reduce"
	// A ranking within one key lists the peaks of that key.
	listsAgain := to.ranks() && !hasSameKeys(r.Node, to)
	return sumsAgain || listsAgain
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
func (r results) interval() time.Duration {
	if r.Windows != nil {
		if r.Windows.Assigner.Spec().Calendar() {
			return r.Windows.length()
		}
		return time.Duration(r.Windows.Assigner.Slide()) * time.Millisecond
	}
	// A running result has the time of its record, which may be the result of a window.
	var intervals []time.Duration
	for _, from := range upstream(r.Node, func(n *Node) bool { return !n.Stateful || n.Asynchronous }) {
		if from.areOfWindows() {
			intervals = append(intervals, from.interval())
		}
	}
	if len(intervals) == 0 {
		return 0
	}
	return slices.Min(intervals)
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

// overlapMistake implements repetition.mistake.
func (r results) overlapMistake(to *Node) string {
	if !r.areMiscountedBy(to) || r.areSeparatedBy(to) {
		return ""
	}
	const latest = "keep the latest result of each key with table.Latest, and aggregate that table with table.GroupBy"
	if r.areRunning() {
		return fmt.Sprintf("it counts every result of %q, although each replaces the previous result of its key; %s",
			r.Label(), latest)
	}
	remedy := latest
	if hasEventTimeWindows(r.Node) {
		remedy = fmt.Sprintf("aggregate them in tumbling windows of %v, which hold one result of each key, "+
			"or give %q windows that do not overlap", r.interval(), r.Label())
	}
	return fmt.Sprintf("it counts several results of each key of %q, whose windows overlap; %s", r.Label(), remedy)
}

// keyType returns the type of the keys of a node, or nil.
func keyType(n *Node) reflect.Type {
	if n.KeyFunction == nil {
		return nil
	}
	return reflect.TypeOf(n.KeyFunction).Out(0)
}

// hasSameKeys reports whether two nodes have the same key function, or both have no keys. It takes two closures of
// one function literal for the same function, which can only omit a refusal.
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
