package observe

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// maxNamedCalls is the number of calls by which a sentence names a stage.
const maxNamedCalls = 3

// callOf returns the call in the user's program that has added an operator.
func (f *facts) callOf(operator string) rest.OperatorReport {
	if i := slices.IndexFunc(f.Calls, func(c rest.CallReport) bool { return slices.Contains(c.Operators, operator) }); i >= 0 {
		return f.Calls[i].OperatorReport
	}
	if i := slices.IndexFunc(f.Operators, func(o rest.OperatorReport) bool { return o.ID == operator }); i >= 0 {
		return f.Operators[i]
	}
	return rest.OperatorReport{ID: operator, Name: operator}
}

// isAnonymous reports whether a call has only a generated id, such as table-map-86.
func isAnonymous(call rest.OperatorReport) bool {
	number, generated := strings.CutPrefix(call.Name, call.Kind+"-")
	return generated && call.Site != "" && strings.Trim(number, "0123456789") == ""
}

// name returns the quoted name of the call of an operator, with its place in the program if the user has not named it.
func (f *facts) name(operator string) string {
	call := f.callOf(operator)
	if isAnonymous(call) {
		return quote(call.Name) + " at " + plain(call.Site)
	}
	return quote(call.Name)
}

// stageName lists the first calls of a stage. Those that the user has named go first.
func (f *facts) stageName(s *rest.StageReport) string {
	var named, anonymous []string
	for _, id := range s.Operators {
		switch name := f.name(id); {
		case isAnonymous(f.callOf(id)):
			anonymous = append(anonymous, name)
		case !slices.Contains(named, name):
			named = append(named, name)
		}
	}
	names := slices.Concat(named, anonymous)
	if others := len(names) - maxNamedCalls; others > 1 {
		return fmt.Sprintf("the stage of %s and %d other calls", strings.Join(names[:maxNamedCalls], ", "), others)
	}
	return "the stage of " + strings.Join(names, ", ")
}

// names lists the calls of one or more operators, as in "`a`, `b` and `c`".
func (f *facts) names(operators []*graph.Node) string {
	var names []string
	for _, n := range operators {
		names = append(names, f.name(n.ID))
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
