package file

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/internal/storage"
)

// Link makes a blob known under a path on the same file system, outside of the
// storage, where it stays when the blob is deleted. Nobody may write to it.
func (b *Blobs) Link(ctx context.Context, name, path string) error {
	from, err := b.path(ctx, name)
	if err != nil {
		return err
	}
	return os.Link(from, path)
}

// Adopt makes a file at a path outside of the storage a blob as well, by a link:
// as durable as one that Put writes, which takes twice the room and the time. Nobody may
// write to the file any more; it may be removed. It fails where the path is on another
// file system, or that has no links, and with storage.ErrUnsynced where the file itself is
// not to be relied on.
func (b *Blobs) Adopt(ctx context.Context, name, path string) error {
	final, err := b.path(ctx, name)
	if err != nil {
		return err
	}
	temp, err := b.makeTemp(filepath.Dir(final), func(temp string) error { return os.Link(path, temp) })
	if err != nil {
		b.removeEmpty(filepath.Dir(final))
		return err
	}
	var f *os.File
	if err = b.restrict(temp); err == nil {
		f, err = os.OpenFile(temp, os.O_WRONLY, 0) // Nothing is written, but sync needs write access.
	}
	if err == nil {
		if err = b.sys.sync(f); err != nil {
			err = fmt.Errorf("%w: %w", storage.ErrUnsynced, err)
		}
		err = b.closeAndPublish(ctx, f, err, final, os.Rename)
	}
	_ = os.Remove(temp) // gone after a rename, but for one of a file to itself
	if err != nil {
		b.removeEmpty(filepath.Dir(final))
		return fmt.Errorf("write %s: %w", final, advised(filepath.Dir(final), err))
	}
	return nil
}

// restrict removes the denied permissions from a file that was created elsewhere.
func (b *Blobs) restrict(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&b.denied == 0 {
		return err
	}
	return os.Chmod(path, info.Mode()&^b.denied)
}
