package master

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// declareInForm lets each operator declare its state for a form, so that no later call of graph.Node.BodyIn runs
// code of the user.
func declareInForm(g *graph.Graph, form snapshot.JSONForm) error {
	for _, n := range g.Nodes {
		err := worker.Guard(func() error {
			n.BodyIn(form)
			return nil
		})
		if err != nil {
			return fmt.Errorf("operator %q: %w", n.ID, err)
		}
	}
	return nil
}

// jsonFormNotes names the state that stays JSON, until the configuration selects a form.
func jsonFormNotes(r *worker.Restored, g *graph.Graph) (notes []change.Note) {
	if g.JSONForm != "" || r.JSONForm != snapshot.FormJSON {
		return nil
	}
	for _, n := range g.Nodes {
		body, ok := n.Body.(graph.JSONFormer)
		if !ok {
			continue
		}
		if text := body.DescribeJSON(); text != "" {
			notes = append(notes, change.Info.Notef("%s; set %s=%s to confirm that, or %[2]s=%[4]s to store the values field by field, without their json tags and JSON methods",
				text, snapshot.JSONFormKey, snapshot.FormJSON, snapshot.FormExact))
		}
	}
	return notes
}
