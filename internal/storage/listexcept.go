package storage

import (
	"context"
	"strings"
)

// SubdirectorySkipper is implemented by Blobs that can leave a subdirectory out of
// a listing without reading its entries.
type SubdirectorySkipper interface {
	// ListExcept is Blobs.List of the directory dir, which is not the root, without
	// the blobs below its direct subdirectory skip.
	ListExcept(ctx context.Context, dir, skip string, fn func(name string, size int64) error) error
}

// ListExcept lists the blobs below the directory dir, except those below its direct
// subdirectory skip. If b is a SubdirectorySkipper, the cost does not depend on the
// size of that subdirectory.
func ListExcept(ctx context.Context, b Blobs, dir, skip string, fn func(name string, size int64) error) error {
	if s, ok := b.(SubdirectorySkipper); ok {
		return s.ListExcept(ctx, dir, skip, fn)
	}
	skipped := dir + "/" + skip + "/"
	return b.List(ctx, dir+"/", func(name string, size int64) error {
		if strings.HasPrefix(name, skipped) {
			return nil
		}
		return fn(name, size)
	})
}
