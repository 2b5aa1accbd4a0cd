package recovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/location"
)

// OpenLocal implements StartOptions.OpenPath for the local file system. path is a snapshot's
// directory or its _metadata. If the path does not exist, the error wraps snapshot.ErrNotSnapshot
// and storage.ErrNotFound, so that a missing snapshot is not mistaken for a corrupt snapshot.
func OpenLocal(path string) (blobs storage.Blobs, dir string, err error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, "", err
	}
	if filepath.Base(abs) == snapshot.MetadataName {
		abs = filepath.Dir(abs)
	}
	// ENOTDIR means that a parent directory has been replaced by a file.
	if _, err := file.Stat(abs); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, "", fmt.Errorf("%w: %s does not exist (%w)", snapshot.ErrNotSnapshot, abs, storage.ErrNotFound)
	} else if err != nil {
		return nil, "", err
	}
	return file.New(filepath.Dir(abs)), filepath.Base(abs), nil
}

// Opener opens the storage at a directory path or URL.
type Opener interface {
	Open(ctx context.Context, where string) (storage.Blobs, error)
}

// OpenPath returns a StartOptions.OpenPath for local paths and for the URLs that o supports.
func OpenPath(ctx context.Context, o Opener) func(path string) (blobs storage.Blobs, dir string, err error) {
	return func(path string) (storage.Blobs, string, error) {
		if !location.IsURL(path) {
			return OpenLocal(strings.TrimPrefix(path, "file://"))
		}
		parent, dir, err := location.Split(path)
		if err == nil && dir == snapshot.MetadataName {
			parent, dir, err = location.Split(parent)
		}
		if err != nil {
			return nil, "", err
		}
		blobs, err := o.Open(ctx, parent)
		return blobs, dir, err
	}
}

// SameLocation reports whether two paths, as OpenPath takes them, may lead to one snapshot.
func SameLocation(a, b string) bool {
	directory := func(path string) string {
		// Only Hadoop's configuration knows which host names belong to the same cluster, so ignore
		// the host.
		if rest, ok := strings.CutPrefix(path, "hdfs://"); ok {
			_, rest, _ = strings.Cut(rest, "/")
			path = "hdfs:///" + rest
		}
		if location.IsURL(path) {
			return strings.TrimSuffix(location.Join(path), "/"+snapshot.MetadataName)
		}
		return directoryOf(filepath.Clean(strings.TrimPrefix(path, "file://")))
	}
	return sameStorage(directory(a), directory(b))
}

// sameStorage reports whether two names refer to the same storage. A local directory can have
// several names through symbolic links or mounts.
func sameStorage(a, b string) bool {
	if a == b {
		return true
	}
	x, err := os.Stat(a)
	if err != nil {
		return false
	}
	y, err := os.Stat(b)
	return err == nil && os.SameFile(x, y)
}
