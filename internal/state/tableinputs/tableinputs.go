// Package tableinputs handles the operator list in which each subtask of a table's operator stores the
// ids of its input tables, in the order of its inputs.
package tableinputs

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// Name is the name of the list.
const Name = "inputs"

// CountName is the name of the list with the number of rows. An operator whose snapshot lacks it counts them.
const CountName = "count"

func isList(op *snapshot.Operator, l snapshot.ListState) bool {
	return strings.HasPrefix(op.Kind, "table") && l.Name == Name
}

// Stored returns the ids, and false if op lacks the list.
func Stored(op *snapshot.Operator) (ids []string, ok bool) {
	for _, sub := range op.Subtasks {
		for _, l := range sub.Lists {
			if isList(op, l) {
				for _, id := range l.Items {
					ids = append(ids, string(id))
				}
				return ids, true
			}
		}
	}
	return nil, false
}

// Replace changes the id of an input. It writes to op.Subtasks, but copies their lists.
func Replace(op *snapshot.Operator, from, to string) {
	for s := range op.Subtasks {
		lists := slices.Clone(op.Subtasks[s].Lists)
		for i, l := range lists {
			if !isList(op, l) {
				continue
			}
			lists[i].Items = slices.Clone(l.Items)
			for j, id := range l.Items {
				if string(id) == from {
					lists[i].Items[j] = []byte(to)
				}
			}
		}
		op.Subtasks[s].Lists = lists
	}
}
