package worker

import (
	"context"
	"log/slog"
	"os"
	"sync"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// restoreAhead is the memory with which the subtasks of a process read ahead in a remote storage. At 40 ms per
	// request, it is enough for 400 MB/s.
	restoreAhead = 16 << 20
	// With the lsm backend, it is at most 1/restoreAheadShare of that backend's memory: 8 of 64 MB.
	restoreAheadShare = 8
)

// NewReader returns the Config.Reader of an attempt. c is its Config.LSM. The caller must release the reader.
func NewReader(c *LSMConfig, log *slog.Logger) *download.Reader {
	if c == nil {
		return download.NewReader(os.TempDir(), nil, log)
	}
	return download.NewReader(c.Dir, ondisk.NewDownloads(c.Dir, log), log)
}

// restoreReader shares the download and the budget for reading ahead between the subtasks of a process.
type restoreReader struct {
	*download.Reader
	ahead *storage.ReadAhead

	mu sync.Mutex
	// unopened holds the subtasks that may still read. Both hosts build all subtasks before they run any.
	unopened map[stage.TaskID]bool
	// releasing has the goroutine that deletes the download, which takes about 0.2 s for a gigabyte.
	releasing sync.WaitGroup
}

func newRestoreReader(c *Config) *restoreReader {
	ahead := int64(restoreAhead)
	if c.LSM != nil {
		ahead = min(ahead, max(c.LSM.Memory/restoreAheadShare, 0))
	}
	r := &restoreReader{Reader: c.Reader, ahead: storage.NewReadAhead(ahead), unopened: map[stage.TaskID]bool{}}
	if r.Reader == nil {
		r.Reader = NewReader(c.LSM, c.Logger)
	}
	return r
}

// built records a subtask that has yet to restore its state.
func (r *restoreReader) built(id stage.TaskID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unopened[id] = true
}

// opened records the end of a subtask's restore, and releases the download after the last.
func (r *restoreReader) opened(id stage.TaskID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.unopened, id)
	if len(r.unopened) == 0 {
		r.releasing.Go(r.Release)
	}
}

// readingContext returns the context with which k reads key groups. It reads ahead unless the files are local.
func (k *keyedRestore) readingContext(groups keygroup.Range) context.Context {
	files := k.from.filesWith(k.operator, groups)
	if len(files) == 0 || k.reader.IsLocal(k.from.Blobs, k.from.Dir, files) {
		return storage.WithReadAhead(k.ctx, storage.NewReadAhead(0))
	}
	return storage.WithReadAhead(k.ctx, k.reader.ahead)
}
