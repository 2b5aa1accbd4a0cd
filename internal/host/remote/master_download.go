package remote

import (
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// download implements recovery.StartOptions.Verify. The workers verify the files that they will restore, and keep them.
func (m *masterAttempt) download(ctx context.Context, claim recovery.Record, s download.Snapshot) error {
	shares, err := master.DivideFiles(m.job.Graph, s.Meta, m.job.planOptions(m.layout, m.begin.parallelism), m.job.LSM)
	if err != nil {
		return err
	}
	files := map[*taskLink][]int{}
	for _, share := range shares {
		t := m.taskOf(share.Stage, share.Subtask)
		files[t] = append(files[t], share.File)
	}
	health.ReportRestore(ctx, health.ReadingSnapshot, 0, downloadBytes(s.Meta, files))
	defer health.EndRestore(ctx)
	from := m.locate(s.Blobs, s.Dir, s.Meta)
	for t, own := range files {
		t.out.send(command{Start: &start{
			Revision: revision, Lineage: claim.Lineage, Attempt: claim.Attempt, From: from,
			Download: &downloadRequest{Files: slices.Compact(own), Pending: s.Pending},
		}})
	}
	var errs []error
	for range files {
		select {
		case result := <-m.downloaded:
			errs = append(errs, result.err())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return errors.Join(errs...)
}

// downloadBytes returns the bytes that all tasks read. After a rescale, a file counts for each task that needs it.
func downloadBytes(meta *snapshot.Metadata, files map[*taskLink][]int) (total int64) {
	for _, own := range files {
		for _, i := range slices.Compact(slices.Clone(own)) {
			total += meta.Files[i].Size
		}
	}
	return total
}

// locate returns the members of a restorePoint with which a worker finds a snapshot.
func (m *masterAttempt) locate(blobs storage.Blobs, dir string, meta *snapshot.Metadata) *restorePoint {
	p := &restorePoint{Dir: dir, ID: meta.ID, Completed: meta.Completed}
	if path, ok := m.paths.Load(storedAt{blobs.String(), dir}); ok {
		p.Path = path.(string)
	}
	return p
}
