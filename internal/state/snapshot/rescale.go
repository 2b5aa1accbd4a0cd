package snapshot

import (
	"slices"
)

// Redistribute assigns the operator states of the old subtasks to the subtasks of a
// new parallelism, as Flink does.
//
// For operator lists and raw state, each subtask gets its own elements back if the
// parallelism is unchanged. Otherwise the elements of each state are concatenated
// in the order of the old subtasks and cut into runs whose lengths differ by at most
// one. The longer runs of a list start at the subtask where those of the previous
// list ended, so that several short lists do not all go to the first subtask. States
// are processed in the order in which the old subtasks list them.
//
// For a union list, every subtask gets the elements of all old subtasks, in order.
// For broadcast state, which is equal in all old subtasks, subtask i gets the copy
// of subtask i modulo the old parallelism.
func Redistribute(old [][]ListState, parallelism int) [][]ListState {
	next := make([][]ListState, parallelism)
	if len(old) == 0 {
		return next
	}
	first := 0
	for _, s := range concatenate(old) {
		switch {
		case s.Kind == UnionList:
			for i := range next {
				next[i] = append(next[i], s)
			}
		case s.Kind == BroadcastMap || len(old) == parallelism:
			for i := range next {
				next[i] = append(next[i], PartOf(old[i%len(old)], s))
			}
		default:
			first = splitEvenly(s, next, first)
		}
	}
	return next
}

// splitEvenly cuts a list into one run per subtask. The longer runs start at subtask
// first. It returns the subtask that follows the last longer run.
func splitEvenly(s ListState, next [][]ListState, first int) int {
	share, more := len(s.Items)/len(next), len(s.Items)%len(next)
	for i := range next {
		n := share
		if i < more {
			n++
		}
		to := (first + i) % len(next)
		part := s
		part.Items = s.Items[:n:n]
		next[to] = append(next[to], part)
		s.Items = s.Items[n:]
	}
	return (first + more) % len(next)
}

// PartOf returns the state in stored that has the name of s. If there is none, it
// returns s without items.
func PartOf(stored []ListState, s ListState) ListState {
	s.Items = nil
	for _, p := range stored {
		if p.Name == s.Name {
			s = p
		}
	}
	return s
}

// concatenate returns each state with the items of all subtasks.
func concatenate(old [][]ListState) []ListState {
	var all []ListState
	for _, lists := range old {
		for _, l := range lists {
			i := slices.IndexFunc(all, func(a ListState) bool { return a.Name == l.Name })
			if i < 0 {
				l.Items = slices.Clone(l.Items)
				all = append(all, l)
			} else {
				all[i].Items = append(all[i].Items, l.Items...)
			}
		}
	}
	return all
}
