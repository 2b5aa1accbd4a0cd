package graph

import (
	"cmp"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// JSONFormer is a Node.Body whose state may depend on the snapshot.JSONForm. The body itself has the exact form. The
// first call of a method may run a constructor of the user.
type JSONFormer interface {
	// InJSON returns the body for snapshot.FormJSON.
	InJSON() any
	// DescribeJSON names the states that this form changes and what JSON can alter in them, or returns "".
	DescribeJSON() string
}

// JSONFormAfter returns the form of an attempt that restores a snapshot, which is nil for a start from scratch.
func (g *Graph) JSONFormAfter(from *snapshot.Metadata) snapshot.JSONForm {
	return cmp.Or(g.JSONForm, from.StoredJSONForm())
}

// BodyIn returns n.Body for a form.
func (n *Node) BodyIn(form snapshot.JSONForm) any {
	if body, ok := n.Body.(JSONFormer); ok && form == snapshot.FormJSON {
		return body.InJSON()
	}
	return n.Body
}

// FailuresIn returns n.Failures with the checks of a form.
func (n *Node) FailuresIn(form snapshot.JSONForm) Failures {
	f := n.Failures
	for i, check := range f.Checks {
		if form == snapshot.FormJSON && check.RunInJSON != nil {
			f.Checks[i].Run = check.RunInJSON
		}
	}
	return f
}
