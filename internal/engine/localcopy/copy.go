package localcopy

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/storage"
)

// Config describes the copy of a job.
type Config struct {
	// Dir is the local directory, or empty for no copy.
	Dir string
	Job string
	// Blobs is the checkpoint storage.
	Blobs  storage.Blobs
	Logger *slog.Logger

	// space replaces diskSpace in tests.
	space func(dir string) space
}

// Copy is the local copy of one process. It is safe for concurrent use. A nil *Copy copies nothing.
type Copy struct {
	cfg    Config
	folder *folder
	// monitor logs what keeps failing. It is not the job's monitor; see the package's invariants.
	monitor *health.Monitor
	writing *health.Retry
	// warnDisk and warnDamage log the first failure of their kind.
	warnDisk, warnDamage sync.Once

	cancel  context.CancelFunc
	running sync.WaitGroup
	// stopFollowing is nil before Follow.
	stopFollowing context.CancelFunc
	following     sync.WaitGroup
	// untidy wakes keepTidy, and unchecked wakes keepInSync.
	untidy, unchecked signal
	// checked is raised whenever an original has been verified.
	checked signal

	mu sync.Mutex
	// newest holds the files of the checkpoint that was last restored, completed or followed. The map is
	// replaced and never changed.
	newest items
	// completed is the id of the last checkpoint that has completed since the restore, or 0.
	completed int64
	// pending holds the files of the checkpoints in progress, by id.
	pending map[int64]items
	// unverified holds the files that a restore has read here instead of in the storage.
	unverified items
	// restoring is the directory of the last call of Reading since BeginAttempt, or empty.
	restoring string
	// lastRead is when a restore last read a file.
	lastRead time.Time
	// lost holds the names of the corrupt blobs that the copy cannot repair.
	lost map[string]bool
	// drafts holds the names of the files that are being written.
	drafts map[string]bool
	// fills holds the files that a restore is reading from the storage, by key.
	fills map[string]*fill
	lag   Lag
}

// Open returns the copy of this process, or nil without a directory. A directory that cannot be used
// causes a warning, and is tried again later. ctx provides only values. The caller must call Close
// before it closes the storage.
func Open(ctx context.Context, cfg Config) *Copy {
	if cfg.Dir == "" {
		return nil
	}
	if cfg.space == nil {
		cfg.space = diskSpace
	}
	c := &Copy{
		cfg:        cfg,
		folder:     newFolder(cfg.Dir, storage.Identity(cfg.Blobs)+"\n"+cfg.Job),
		monitor:    health.NewMonitor(cfg.Logger),
		untidy:     make(signal, 1),
		unchecked:  make(signal, 1),
		checked:    make(signal, 1),
		pending:    map[int64]items{},
		unverified: items{},
		lost:       map[string]bool{},
		drafts:     map[string]bool{},
		fills:      map[string]*fill{},
	}
	ctx, c.cancel = context.WithCancel(health.NewContext(context.WithoutCancel(ctx), c.monitor))
	c.writing = health.NewRetry(ctx, "writing the local copy")
	c.diskFailed(c.folder.Claim())
	c.running.Go(func() { c.keepTidy(ctx) })
	c.running.Go(func() { c.keepInSync(ctx) })
	return c
}

// Close ends the work in the background. The files stay for the next process, unless the job has
// finished and will never be restored.
func (c *Copy) Close(finished bool) {
	if c == nil {
		return
	}
	if !finished {
		c.awaitVerification()
	}
	c.cancel()
	c.running.Wait()
	c.endFills()
	c.mu.Lock()
	clear(c.unverified) // The next restore verifies the files that it uses.
	c.mu.Unlock()
	c.prune()
	c.folder.Release()
	if finished || len(c.folder.files()) == 0 {
		c.diskFailed(c.folder.Remove())
	}
}

// BeginAttempt deletes what earlier attempts and ended processes have left, except the files of the
// checkpoint that was passed to Reading. A job that fails again and again thus does not fill the disk.
func (c *Copy) BeginAttempt() {
	if c == nil {
		return
	}
	c.mu.Lock()
	clear(c.pending)
	c.completed, c.restoring = 0, ""
	c.mu.Unlock()
	killpoint.Reach("copy.sweep")
	c.diskFailed(c.folder.sweep())
	c.untidy.raise()
}

// Complete makes the uploads of a checkpoint the newest files. It ignores an id without uploads, such
// as that of a savepoint, and does not block.
func (c *Copy) Complete(id int64) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	files, ok := c.pending[id]
	if !ok {
		return
	}
	c.newest, c.completed = files, id
	maps.DeleteFunc(c.pending, func(other int64, _ items) bool { return other <= id })
	c.untidy.raise()
	c.unchecked.raise()
}

// Abort gives up the uploads of a checkpoint. It does not block.
func (c *Copy) Abort(id int64) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, id)
	c.untidy.raise()
}

func (c *Copy) space() space { return c.cfg.space(c.cfg.Dir) }

// diskFailed reports a failure of the local disk, unless err is nil.
func (c *Copy) diskFailed(err error) {
	if err == nil {
		return
	}
	err = fmt.Errorf("%w; execution.checkpointing.local-copy-dir needs a writable disk with enough room", err)
	c.writing.Failed(c.cfg.Dir, err)
	c.warnDisk.Do(func() {
		c.cfg.Logger.Warn("the local copy cannot be written, so a restore may take longer",
			"dir", c.cfg.Dir, "error", err)
	})
}

// signal wakes one goroutine. It has the capacity 1.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}
