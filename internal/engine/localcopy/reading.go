package localcopy

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Reading returns the storage through which the snapshot m is restored. blobs must be the checkpoint
// storage or a wrapper of it, and dir the snapshot's directory there. GetRange of the result serves
// the data files from the copy where it can, and keeps those that it has read whole from blobs. All
// other requests go to blobs. A savepoint is not copied, because no later checkpoint uses its files.
func (c *Copy) Reading(blobs storage.Blobs, dir string, m *snapshot.Metadata) (storage.Blobs, download.Copy) {
	if c == nil || m.Kind == snapshot.Savepoint {
		return blobs, download.Copy{}
	}
	set := itemsOf(m.Lineage, dir, m.Files)
	missing := c.switchTo(set).size()
	if c.beginsRestore(dir) {
		c.endFills()
		c.cfg.Logger.Info("restoring with the local copy", "snapshot", m.ID,
			"local", humanize.Size(set.size()-missing), "missing", humanize.Size(missing))
	}
	r := &reading{Blobs: blobs, copy: c, lineage: m.Lineage, dir: dir, byBlob: map[string][]item{}}
	hasRoom := missing == 0 || (c.folder.Claim() == nil && c.space().admit(missing) == nil)
	for _, it := range set {
		r.byBlob[it.blob()] = append(r.byBlob[it.blob()], it)
	}
	return r, download.Copy{HasRoom: hasRoom, Link: r.link}
}

// beginsRestore returns false if the attempt has already opened the snapshot in dir. A worker on a
// cluster opens it twice: to verify it, and to restore it.
func (c *Copy) beginsRestore(dir string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := c.restoring
	c.restoring = dir
	return dir != previous
}

// switchTo makes set the newest files, and returns those that no process on this machine has.
func (c *Copy) switchTo(set items) (missing items) {
	c.mu.Lock()
	c.newest, c.completed, c.lastRead = set, 0, time.Now()
	maps.DeleteFunc(c.unverified, func(key string, _ item) bool { return !set.has(key) })
	c.mu.Unlock()
	c.diskFailed(c.folder.Claim())
	c.folder.adopt(set)
	return c.folder.missing(set)
}

type reading struct {
	storage.Blobs
	copy         *Copy
	lineage, dir string
	// byBlob has several items for a pack.
	byBlob map[string][]item
}

// MaxConcurrentRequests serves storage.Concurrency.
func (r *reading) MaxConcurrentRequests() int { return storage.Concurrency(r.Blobs) }

// GetRange implements storage.Blobs.
func (r *reading) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	for _, it := range r.byBlob[name] {
		if off >= it.Offset && n > 0 && n <= it.Offset+it.Size-off {
			return r.read(ctx, it, off-it.Offset, n)
		}
	}
	return r.Blobs.GetRange(ctx, name, off, n)
}

func (r *reading) read(ctx context.Context, it item, off, n int64) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c := r.copy
	data, err := c.readLocal(it, off, n)
	if err == nil {
		killpoint.Reach("copy.read")
		c.stoodIn(it)
		return data, nil
	}
	data, err = r.Blobs.GetRange(ctx, it.blob(), it.Offset+off, n)
	if err == nil {
		c.keep(it, data, off)
		killpoint.Reach("copy.missed")
	}
	return data, err
}

// readLocal reads a range of an item from its local file. It deletes a file that it cannot read.
func (c *Copy) readLocal(it item, off, n int64) (data []byte, err error) {
	f, err := os.Open(c.folder.Path(it.key))
	if err != nil {
		if errors.Is(err, fs.ErrPermission) {
			c.dropDamaged(it, err)
		}
		return nil, err
	}
	data, err = readVerified(f, it, off, n)
	_ = f.Close() // The file was only read.
	if err != nil {
		c.dropDamaged(it, err)
	}
	return data, err
}

func (c *Copy) dropDamaged(it item, cause error) {
	path := c.folder.Path(it.key)
	c.warnDamage.Do(func() {
		c.cfg.Logger.Warn("a file of the local copy is damaged; such files are read from the storage instead",
			"file", path, "error", cause)
	})
	c.diskFailed(removeFile(path))
}

// stoodIn notes that the original of an item must be verified, unless this restore has read all of it.
func (c *Copy) stoodIn(it item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRead = time.Now()
	if c.fills[it.key] == nil {
		c.unverified[it.key] = it
		c.unchecked.raise()
	}
}

// fill collects the ranges of an item that a restore reads from the storage.
type fill struct {
	mu sync.Mutex
	// draft is nil before the first range.
	draft *draft
	ended bool
}

// keep adds a range to the fill of an item, and publishes the file once it has no gap.
func (c *Copy) keep(it item, data []byte, off int64) {
	c.mu.Lock()
	c.lastRead = time.Now()
	if c.fills[it.key] == nil {
		c.fills[it.key] = &fill{}
	}
	f := c.fills[it.key]
	c.mu.Unlock()

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended {
		return
	}
	if f.draft == nil {
		f.draft = c.newDraft(it.Size)
	}
	f.draft.writeAt(data, off)
	if f.draft.sums.Size == it.Size {
		f.ended = true
		_ = f.draft.publish(it) // The restore reports a corrupt original, and the draft a failed disk.
	}
}

// endFills deletes the files of which the last restore has read only parts.
func (c *Copy) endFills() {
	c.mu.Lock()
	fills := c.fills
	c.fills = map[string]*fill{}
	c.mu.Unlock()
	for _, f := range fills {
		f.mu.Lock()
		f.ended = true
		if f.draft != nil {
			f.draft.discard()
		}
		f.mu.Unlock()
	}
}
