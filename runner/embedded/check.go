package embedded

import (
	"context"

	coord "github.com/weirstream/weir/internal/checkpoint"
	"github.com/weirstream/weir/internal/graph"
	"github.com/weirstream/weir/internal/master"
	"github.com/weirstream/weir/internal/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// RestoreCheck says whether a job restores a snapshot.
type RestoreCheck struct {
	// Path is the snapshot's, Job, Kind and ID what it says of itself.
	Path, Job string
	Kind      snapshot.Kind
	ID        int64
	// Refusals are all reasons for which a start would be refused; none if it
	// would not.
	Refusals []string
	// Notes are what such a start does that one may not expect.
	Notes []string
}

// CheckRestore tells whether the job restores the snapshot at o.RestorePath. It
// reads the snapshot and changes nothing: it claims nothing, and opens no
// source and no sink.
func CheckRestore(ctx context.Context, g *graph.Graph, o Options) (*RestoreCheck, error) {
	o.ensureDefaults()
	opener := location.NewOpener(o.Schemes...)
	defer opener.Close()
	blobs, dir, err := coord.OpenPath(ctx, opener)(o.RestorePath)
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
