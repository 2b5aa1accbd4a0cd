package worker

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// claim returns the part of a stored operator that the job restores, or nil if it restores nothing.
// n is the job's node with the same ID, or nil. State that the job does not declare is removed if
// drop is true, and is an error otherwise. Committables are left to recovery.Attempt.ResolveSinks,
// which knows whether they are committed.
func (r *Restored) claim(op *snapshot.Operator, n *graph.Node, drop bool) (*snapshot.Operator, error) {
	const choices = "or start with --allow-non-restored-state, which drops the state permanently"
	if isRemovedSource(op, n) && !drop {
		r.NoteProvisional() // Splits come and go, and the state of an enumerator may be empty.
	}
	if n == nil || n.Role != graph.Source && readsInput(op) {
		if !holdsState(op) {
			return op, nil
		}
		if !drop {
			return nil, fmt.Errorf("%s holds state of operator %q (%s), which the job no longer has: give the operator back its id, %s", r.name, op.ID, op.Kind, choices)
		}
		r.dropped = append(r.dropped, fmt.Sprintf("operator %q (%s)", op.ID, op.Kind))
		return nil, nil
	}
	if n.Asynchronous && !n.Calls.RetriesLater && op.Kind == n.Kind && len(op.States) > 0 {
		if !drop {
			r.NoteProvisional() // Records begin and cease to wait.
		}
		if op.HasWaiting() && !drop {
			return nil, fmt.Errorf("%s holds records that wait for a retry in operator %q, which no longer has the option "+
				"stream.AsyncRetryLater: keep the option until no record waits, %s", r.name, op.ID, choices)
		}
		if op.HasWaiting() {
			r.dropped = append(r.dropped, fmt.Sprintf("the waiting records of operator %q", op.ID))
		}
		op = withoutWaiting(op)
	}
	if len(n.Retired) > 0 {
		op = without(op, n.Retired)
	}
	declares := func(string) bool { return false }
	declarer, ok := n.Body.(stage.StateDeclarer)
	if ok {
		declares = declarer.DeclaresState
	}
	lost := unclaimed(op, declares)
	switch {
	case len(lost) == 0, !drop && ok: // the operator's own restore check reports the undeclared states
		return op, nil
	case !drop:
		return nil, fmt.Errorf("%s holds state %q of operator %q (%s), which is now a %s and has no such state: give the operator another id, %s", r.name, lost[0], op.ID, op.Kind, n.Kind, choices)
	}
	for _, name := range lost {
		r.dropped = append(r.dropped, fmt.Sprintf("state %q of operator %q", name, op.ID))
	}
	return without(op, lost), nil
}

// isRemovedSource reports whether op was a source, and n, which may be nil, is none.
func isRemovedSource(op *snapshot.Operator, n *graph.Node) bool {
	return op.SplitFormat != nil && (n == nil || n.Role != graph.Source)
}

// holdsState reports whether a stored operator has any state that would be lost without the
// operator.
func holdsState(op *snapshot.Operator) bool {
	return len(op.States) > 0 || readsInput(op) || slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return len(s.Lists) > 0 })
}

// readsInput reports whether the operator was a source that had begun to read.
func readsInput(op *snapshot.Operator) bool {
	return op.Enumerator != nil || slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return len(s.Splits) > 0 })
}

// unclaimed returns the names of the stored states that are not declared, without duplicates.
func unclaimed(op *snapshot.Operator, declares func(name string) bool) (names []string) {
	add := func(name string) {
		if !declares(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, s := range op.States {
		add(s.Name)
	}
	for _, sub := range op.Subtasks {
		for _, l := range sub.Lists {
			add(l.Name)
		}
	}
	return names
}

// without returns a copy of op without the named states. op is not changed.
func without(op *snapshot.Operator, names []string) *snapshot.Operator {
	kept := *op
	kept.States = slices.DeleteFunc(slices.Clone(op.States), func(s snapshot.State) bool { return slices.Contains(names, s.Name) })
	kept.Subtasks = slices.Clone(op.Subtasks)
	for i := range kept.Subtasks {
		lists := slices.Clone(kept.Subtasks[i].Lists)
		kept.Subtasks[i].Lists = slices.DeleteFunc(lists, func(l snapshot.ListState) bool { return slices.Contains(names, l.Name) })
	}
	if len(kept.States) == 0 {
		kept.KeyFormat, kept.MaxParallelism = nil, 0 // they constrain only keyed state
	}
	return &kept
}
