package dryrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/location"
)

const (
	copyName = "snapshot"
	// copyChunk is the size of one read in bytes.
	copyChunk = 8 << 20
)

// Production locates the snapshot that a dry run restores.
type Production struct {
	Job, CheckpointDir string
	// RestorePath is the path of -s, or "" for the snapshot that a restart of the job would restore.
	RestorePath string
	Schemes     []storage.Scheme
}

// CopySnapshot copies the snapshot to d.Snapshot(), and returns the path of the original. The copy has
// no committables, because their transactions belong to the production job.
func (d Dir) CopySnapshot(ctx context.Context, p Production) (original string, err error) {
	opener := location.NewOpener(p.Schemes...)
	defer opener.Close()
	// The opener learns the parameters of the bucket from this URL.
	if _, err := opener.Check(p.CheckpointDir); err != nil {
		return "", err
	}
	c := copier{to: file.New(d.work()), copied: map[string]snapshot.File{}}
	err = p.open(ctx, opener, func(blobs storage.Blobs, dir string) error {
		original = location.Join(blobs.String(), dir)
		return c.copy(ctx, blobs, dir)
	})
	if errors.Is(err, storage.ErrNotFound) {
		err = fmt.Errorf("%w; if the running job deletes its checkpoints too soon, take a savepoint and pass it with -s", err)
	}
	return original, err
}

// open calls read with the snapshot, and again if the job has deleted its newest snapshot meanwhile.
func (p Production) open(ctx context.Context, opener *location.Opener, read func(blobs storage.Blobs, dir string) error) error {
	openPath := recovery.OpenPath(ctx, opener)
	if p.RestorePath != "" {
		blobs, dir, err := openPath(p.RestorePath)
		if err != nil {
			return err
		}
		return read(blobs, dir)
	}
	checkpoints, err := opener.Open(ctx, p.CheckpointDir)
	if err != nil {
		return err
	}
	found := false
	t, err := recovery.OpenNewest(ctx, recovery.InspectOptions{Job: p.Job, Blobs: checkpoints, OpenPath: openPath}, func(blobs storage.Blobs, dir string) error {
		err := read(blobs, dir)
		found = err == nil
		return err
	})
	if err != nil || found {
		return err
	}
	return fmt.Errorf("job %s in %s has no snapshot to restore (%s): pass a snapshot with -s PATH, or rehearse with empty state with --fresh",
		p.Job, checkpoints, cmp.Or(t.Next.Reason, "it has completed no checkpoint"))
}

// copier keeps its files between tries, because consecutive checkpoints may share most of them.
type copier struct {
	to     storage.Blobs
	copied map[string]snapshot.File
}

func (c copier) copy(ctx context.Context, from storage.Blobs, dir string) error {
	m, err := snapshot.Load(ctx, from, dir)
	if err != nil {
		return err
	}
	for i, f := range m.Files {
		m.Files[i].Pack, m.Files[i].Offset = "", 0 // The copy has no packs.
		if snapshot.IsShared(f.Name) && c.copied[f.Name] == f {
			continue
		}
		name := path.Join(dir, f.Stored())
		err := c.to.Put(ctx, path.Join(copyName, f.Name), func(w io.Writer) error { return copyBlob(ctx, w, from, name, f) })
		if err != nil {
			return fmt.Errorf("copy %s from %s: %w", name, from, err)
		}
		c.copied[f.Name] = f
	}
	for i := range m.Operators {
		m.Operators[i].Committables = nil
	}
	return snapshot.Store(ctx, c.to, copyName, m)
}

func copyBlob(ctx context.Context, w io.Writer, from storage.Blobs, name string, f snapshot.File) error {
	for offset := int64(0); offset < f.Size; offset += copyChunk {
		data, err := from.GetRange(ctx, name, f.Offset+offset, min(copyChunk, f.Size-offset))
		if err == nil {
			_, err = w.Write(data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
