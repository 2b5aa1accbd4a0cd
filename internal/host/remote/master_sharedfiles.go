package remote

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The listing of the shared files may take 1/listingShare of the checkpoint timeout: 2.5 of 10 minutes.
const listingShare = 4

// checkSharedFiles implements master.Config.BeforeBarrier. It lists the shared files once for all workers. Only if a
// file is missing or the listing fails, each worker finds out which of its own files it must write again, and reports
// those files or the failure of the storage.
func (m *masterAttempt) checkSharedFiles(b *stage.Barrier, proceed func()) {
	refs := m.master.Attempt().SharedRefs
	needed := refs.Referenced()
	if b.Kind == snapshot.Savepoint || b.SharedFilesExist || len(needed) == 0 {
		proceed()
		return
	}
	m.running.Go(func() {
		defer proceed()
		ctx, cancel := context.WithTimeout(m.ctx, m.job.Checkpoint.Timeout/listingShare)
		defer cancel()
		missing := make(map[string]bool, len(needed))
		for _, name := range needed {
			missing[name] = true
		}
		err := b.Target.Blobs.List(ctx, snapshot.SharedDir(m.job.Graph.Job)+"/", func(name string, _ int64) error {
			delete(missing, name)
			return nil
		})
		// The coordinator may have deleted an old checkpoint during the listing.
		isLost := slices.ContainsFunc(refs.Referenced(), func(name string) bool { return missing[name] })
		b.SharedFilesExist = err == nil && !isLost
	})
}
