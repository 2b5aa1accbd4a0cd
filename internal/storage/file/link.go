package file

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/internal/storage"
)

// Link creates a hard link to a blob at path, which must be on the same file system and outside the
// storage. The link remains when the blob is deleted. The caller must not write to it.
func (b *Blobs) Link(ctx context.Context, name, path string) error {
	from, err := b.path(ctx, name)
	if err != nil {
		return err
	}
	return os.Link(from, path)
}

// Adopt turns the file at path, outside the storage, into a blob by a hard link. The blob is as
// durable as with Put, but needs no copy. Afterward the caller may remove the file but must not
// write to it. Adopt fails if path is on another file system or the file system has no hard links.
// If syncing the file fails, the error wraps storage.ErrUnsynced and the file's content cannot be
// trusted.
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
	_ = os.Remove(temp) // A rename has removed it, unless both names were links to the same file.
	if err != nil {
		b.removeEmpty(filepath.Dir(final))
		return fmt.Errorf("write %s: %w", final, withAdvice(filepath.Dir(final), err))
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
