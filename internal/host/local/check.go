package local

import (
	"context"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// RestoreCheck is the result of CheckRestore.
type RestoreCheck struct {
	// Path is the location of the snapshot. Job, Kind and ID are from its metadata.
	Path, Job string
	Kind      snapshot.Kind
	ID        int64
	// Refusals are all reasons for which the restore would be refused. It is empty if the job can
	// restore the snapshot.
	Refusals []string
	// Notes are effects of the restore that the user may not expect.
	Notes []string
}

// CheckRestore finds out whether the job can restore the snapshot at o.RestorePath. It only reads
// the snapshot: it does not claim the ledger and opens no source or sink. Incompatibilities are
// reported in the result. It returns an error if the snapshot's metadata cannot be loaded or the
// job cannot be planned.
func CheckRestore(ctx context.Context, g *graph.Graph, o Options) (*RestoreCheck, error) {
	o.ensureDefaults()
	opener := location.NewOpener(o.Schemes...)
	defer opener.Close()
	blobs, dir, err := recovery.OpenPath(ctx, opener)(o.RestorePath)
	if err != nil {
		return nil, err
	}
	m, err := snapshot.Load(ctx, blobs, dir)
	if err != nil {
		return nil, err
	}
	found, err := master.CheckRestore(ctx, g, m, blobs, dir, o.planOptions())
	if err != nil {
		return nil, err
	}
	return &RestoreCheck{
		Path: location.Join(blobs.String(), dir), Job: m.Job, Kind: m.Kind, ID: m.ID, Refusals: found.Refusals, Notes: found.Notes,
	}, nil
}
