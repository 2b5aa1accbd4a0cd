package snapshot

import (
	"slices"
)

// Redistribute is like Operator.ListShares for states without files, and returns the items.
func Redistribute(old [][]ListState, parallelism int) [][]ListState {
	next := make([][]ListState, parallelism)
	for i, shares := range divideLists(old, parallelism) {
		for _, share := range shares {
			l, _ := share.Resolve(nil) // Only a file can cause an error.
			next[i] = append(next[i], l)
		}
	}
	return next
}

// HasListFiles reports whether any operator state of op is stored in files.
func (op *Operator) HasListFiles() bool {
	return slices.ContainsFunc(op.Subtasks, func(s Subtask) bool {
		return slices.ContainsFunc(s.Lists, func(l ListState) bool { return len(l.Files) > 0 })
	})
}

// ListShares assigns the operator states of the old subtasks to the subtasks of a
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
func (op *Operator) ListShares(parallelism int) [][]ListShare {
	old := make([][]ListState, len(op.Subtasks))
	for i, s := range op.Subtasks {
		old[i] = s.Lists
	}
	return divideLists(old, parallelism)
}

func divideLists(old [][]ListState, parallelism int) [][]ListShare {
	next := make([][]ListShare, parallelism)
	if len(old) == 0 {
		return next
	}
	first := 0
	for _, s := range concatenate(old) {
		switch {
		case s.Kind() == UnionList:
			for i := range next {
				next[i] = append(next[i], s)
			}
		case s.Kind() == BroadcastMap || len(old) == parallelism:
			for i := range next {
				next[i] = append(next[i], WholeList(PartOf(old[i%len(old)], s.state)))
			}
		default:
			first = splitEvenly(s, next, first)
		}
	}
	return next
}

// splitEvenly cuts a list into one run per subtask. The longer runs start at subtask
// first. It returns the subtask that follows the last longer run.
func splitEvenly(s ListShare, next [][]ListShare, first int) int {
	share, more := s.len()/len(next), s.len()%len(next)
	taken := 0
	for i := range next {
		n := share
		if i < more {
			n++
		}
		to := (first + i) % len(next)
		next[to] = append(next[to], s.slice(taken, n))
		taken += n
	}
	return (first + more) % len(next)
}

// PartOf returns the state in stored that has the name of s. If there is none, it
// returns s without items.
func PartOf(stored []ListState, s ListState) ListState {
	s.Items, s.Files = nil, nil
	for _, p := range stored {
		if p.Name == s.Name {
			s = p
		}
	}
	return s
}

// concatenate returns each state with the items of all subtasks.
func concatenate(old [][]ListState) []ListShare {
	var all []ListShare
	for _, lists := range old {
		for _, l := range lists {
			i := slices.IndexFunc(all, func(a ListShare) bool { return a.state.Name == l.Name })
			if i < 0 {
				all = append(all, WholeList(l))
			} else {
				all[i].runs = append(all[i].runs, WholeList(l).runs...)
			}
		}
	}
	return all
}
