package recovery

import (
	"context"
	"errors"
	"path"
	"strings"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// DeleteDirectory deletes a checkpoint directory of the job with the files of all attempts.
func DeleteDirectory(ctx context.Context, blobs storage.Blobs, dir string) error {
	return deleteFiles(ctx, blobs, dir, func(string) bool { return true })
}

// DeleteListed deletes the files that a snapshot lists: another job of that name may
// be writing to its directory.
func DeleteListed(ctx context.Context, blobs storage.Blobs, dir string) error {
	b, err := blobs.Get(ctx, path.Join(dir, snapshot.MetadataName))
	if errors.Is(err, storage.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	m, err := snapshot.DecodeMetadata(b)
	if err != nil {
		return err
	}
	listed := map[string]bool{}
	for _, f := range m.Files {
		listed[f.Stored()] = true
	}
	for _, o := range m.Outside {
		listed[o.File] = true
	}
	return deleteFiles(ctx, blobs, dir, func(name string) bool { return listed[name] })
}

// deleteFiles deletes _metadata, the commit marker and the files that own selects. It deletes
// _metadata first, so that an interruption leaves nothing that looks like a snapshot.
func deleteFiles(ctx context.Context, blobs storage.Blobs, dir string, own func(name string) bool) error {
	if err := blobs.Delete(ctx, path.Join(dir, snapshot.MetadataName)); err != nil {
		return err
	}
	killpoint.Reach("delete.half")
	var names []string
	err := blobs.List(ctx, dir+"/", func(name string, _ int64) error {
		if in := strings.TrimPrefix(name, dir+"/"); in == snapshot.MarkerName || own(in) {
			names = append(names, name)
		}
		return nil
	})
	return errors.Join(err, storage.DeleteAll(ctx, blobs, names))
}
