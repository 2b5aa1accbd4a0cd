package file

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

var _ storage.SubdirectorySkipper = (*Blobs)(nil)

// ListExcept implements storage.SubdirectorySkipper.
func (b *Blobs) ListExcept(ctx context.Context, dir, skip string, fn func(name string, size int64) error) error {
	path, err := b.path(ctx, dir)
	if err != nil {
		return err
	}
	entries, err := b.sys.readDirCurrent(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	if err != nil {
		return err
	}
	slices.SortFunc(entries, func(x, y fs.DirEntry) int { return strings.Compare(sortKey(x), sortKey(y)) })
	for _, e := range entries {
		if e.IsDir() && e.Name() == skip {
			continue
		}
		if err := b.listEntry(ctx, dir, e, func(name string, size int64, _ time.Time) error { return fn(name, size) }); err != nil {
			return err
		}
	}
	return nil
}
