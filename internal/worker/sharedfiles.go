package worker

import (
	"context"
	"errors"
	"path"
	"sync"

	"github.com/weirstream/weir/internal/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// sharedFiles looks before each checkpoint whether the files of earlier ones
// that it would refer to are still there. If somebody has deleted one, all that
// refer to it are useless, and what the job holds is the only state left: it is
// written whole then.
type sharedFiles struct {
	mu sync.Mutex
	// names were listed for the checkpoint listed, or are nil if that failed.
	listed int64
	names  map[string]bool
}

// forget makes uploads forget the files that are gone, and returns their names.
func (s *sharedFiles) forget(ctx context.Context, uploads *snapshot.Uploads, checkpoint int64, blobs storage.Blobs, dir string) []string {
	return uploads.Forget(func(name string) bool {
		name = path.Join(dir, name)
		names := s.list(ctx, checkpoint, blobs, path.Dir(name))
		if names == nil || names[name] {
			return false
		}
		// It may have been written since.
		_, err := blobs.GetRange(ctx, name, 0, 1)
		return errors.Is(err, storage.ErrNotFound)
	})
}

// list lists the directory once for all tasks of a checkpoint.
func (s *sharedFiles) list(ctx context.Context, checkpoint int64, blobs storage.Blobs, dir string) map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if checkpoint <= s.listed {
		return s.names
	}
	s.listed, s.names = checkpoint, map[string]bool{}
	err := blobs.List(ctx, dir+"/", func(name string, _ int64) error {
		s.names[name] = true
		return nil
	})
	if err != nil {
		s.names = nil // what is to be written will tell what is wrong
	}
	return s.names
}
