package master

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// refuseNewer returns an error if a later release has written the snapshot.
//
// This release would skip the members that it does not know, and could misread the state without an error. It would
// also take a new state or encoding for a change of the job, and advise dropping it. AllowNonRestoredState therefore
// does not apply.
func refuseNewer(m *snapshot.Metadata) error {
	if !m.IsNewer() {
		return nil
	}
	return fmt.Errorf("snapshot %d was %w, or restore a savepoint from before the upgrade with -s PATH --rewind",
		m.ID, newer.Errorf("this version restores no snapshot of a later release (%s)", m.Weir))
}
