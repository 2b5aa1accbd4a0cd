package worker

import (
	"context"
	"errors"
	"path"
	"sync"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// sharedFilesOf returns the restored files to which the checkpoints of a subtask may refer. r may be nil.
func (r *Restored) sharedFilesOf(s *graph.Stage, subtask int) (files []snapshot.File) {
	if r == nil || !r.ShareFiles {
		return nil
	}
	for _, n := range s.Nodes {
		if n.Keyed {
			files = append(files, r.filesWith(n.ID, keygroup.RangeOf(subtask, s.Parallelism, s.MaxParallelism))...)
		}
		if op := r.Operator(n.ID); op != nil && op.HasListFiles() {
			files = append(files, r.listFiles(r.lists.of(op, s.Parallelism)[subtask])...)
		}
	}
	return files
}

// sharedFiles checks before each checkpoint that the files of earlier checkpoints to which it would
// refer still exist. If such a file was deleted, every checkpoint that refers to it is useless, and
// the running job has the only copy of that state. The next checkpoint then writes that state in
// full.
type sharedFiles struct {
	mu sync.Mutex
	// names is the directory listing made for the checkpoint whose ID is listed. It is nil if the
	// listing failed.
	listed int64
	names  map[string]bool
}

// forgetMissing removes the files that no longer exist from uploads, and returns their names.
func (s *sharedFiles) forgetMissing(ctx context.Context, uploads *snapshot.Uploads, b *stage.Barrier) []string {
	if b.SharedFilesExist {
		return nil
	}
	blobs, dir := b.Target.Blobs, b.Target.Dir
	return uploads.Forget(func(name string) bool {
		name = path.Join(dir, name)
		names := s.list(ctx, b.ID, blobs, path.Dir(name))
		if names == nil || names[name] {
			return false
		}
		// The file may have been written after the listing.
		_, err := blobs.GetRange(ctx, name, 0, 1)
		return errors.Is(err, storage.ErrNotFound)
	})
}

// list returns the names in dir. It lists the directory once per checkpoint for all subtasks.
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
		s.names = nil // the write that follows will report the storage's error
	}
	return s.names
}
