package master

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// refuseNewer returns an error if a later release has written the snapshot and the job cannot restore all of it.
//
// This release cannot distinguish a state or an encoding of that release from a change of the job. The usual errors
// assume such a change and advise dropping or rebuilding the state, so this error replaces them. For the same
// reason, AllowNonRestoredState does not apply.
func refuseNewer(g *graph.Graph, m *snapshot.Metadata, o worker.RestoreOptions) error {
	if !m.IsNewer() {
		return nil
	}
	o.NoteProvisional()            // That release may use a new encoding only when its state calls for it.
	o.AllowNonRestoredState = true // Dropped then names the unknown states.
	r, err := worker.NewRestored(m, g, o)
	var parts []string
	if r != nil {
		parts = r.Dropped()
	}
	for _, n := range g.Nodes {
		switch err := checkOperator(r, n); {
		case errors.Is(err, ondisk.ErrOmitted): // An upgrade would not help.
			return err
		case err != nil:
			parts = append(parts, fmt.Sprintf("the state of operator %q", n.ID))
		}
	}
	if err != nil && len(parts) == 0 {
		parts = []string{"its state"}
	}
	if len(parts) == 0 {
		return nil
	}
	return fmt.Errorf("snapshot %d was %w, or restore a snapshot from before the upgrade with -s PATH. If the job has changed too, deploy that change with the newer version first",
		m.ID, newer.Errorf("this version cannot restore %s", strings.Join(parts, ", ")))
}
