package lsm

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

const (
	tableSuffix    = ".sst"
	manifestPrefix = "MANIFEST-"
)

// Files implements heap.Tier.
func (t *Tier) Files() heap.TierFiles {
	t.captures++
	dir := fmt.Sprintf("%s-captured-%d", t.dir, t.captures)
	return &capture{tier: t, dir: dir, overlay: overlayWriter{fs: t.disk.fs, path: dir + "-overlay"}}
}

// capture is a point-in-time copy of a database: a directory with hard links to its files. Pebble's
// empty marker files are not listed; makeMarkers recreates them.
type capture struct {
	tier    *Tier
	dir     string
	has     features
	files   []heap.TierFile
	overlay overlayWriter
}

func (c *capture) Overlay() heap.Rows { return &c.overlay }

func (c *capture) Capture() error {
	c.has.overlaid = c.overlay.w != nil
	c.has.patched = c.overlay.patched || c.tier.patched.Load()
	c.has.spilled = c.tier.spilled.Load()
	if err := c.link(); err != nil || c.overlay.w == nil {
		return err
	}
	f, err := c.overlay.close()
	if err != nil {
		return err
	}
	c.files = append(c.files, f)
	fs := c.tier.disk.fs
	return withRemedy(fs.Rename(c.overlay.path, fs.PathJoin(c.dir, f.Name)))
}

// checkpoint creates a directory with the files that hold all rows.
func (t *Tier) checkpoint(dir string) error {
	if err := t.flushAndWait(); err != nil {
		return err
	}
	if t.parked != nil {
		return t.linkParked(dir)
	}
	return withRemedy(t.db.Checkpoint(dir))
}

// link creates the directory and lists its files.
func (c *capture) link() error {
	t := c.tier
	if err := t.checkpoint(c.dir); err != nil {
		return err
	}
	names, err := t.disk.fs.List(c.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !isTable(name) && !strings.HasPrefix(name, manifestPrefix) {
			continue
		}
		r, err := t.disk.fs.record(t.disk.fs.PathJoin(c.dir, name))
		if err != nil {
			return err
		}
		sum := r.written()
		c.files = append(c.files, heap.TierFile{Name: name, Immutable: isTable(name), Exclusive: !isTable(name), Size: sum.size, CRC: sum.crc})
	}
	return t.health.err() // the manifest may be incomplete
}

func (c *capture) Format(layout []snapshot.State) string {
	has := c.has
	has.listsHeads = heap.ListsHeads(layout)
	return has.format()
}

func (c *capture) List() []heap.TierFile { return c.files }

func (c *capture) Open(name string) (io.ReadCloser, error) {
	fs := c.tier.disk.fs
	return fs.Open(fs.PathJoin(c.dir, name))
}

func (c *capture) Close() error {
	if c.overlay.w != nil {
		_, _ = c.overlay.close() // the overlay is discarded
	}
	fs := c.tier.disk.fs
	return errors.Join(fs.RemoveAll(c.overlay.path), fs.RemoveAll(c.dir))
}

// Size implements heap.Tier.
func (t *Tier) Size(prefix []byte) (int64, error) {
	if err := t.open(); err != nil {
		return 0, err
	}
	if t.parked != nil && len(prefix) == 0 { // The shared database may have all rows in its memtable.
		return t.parked.size + t.parked.journal.size, nil
	}
	end := ordered.PrefixEnd(prefix)
	if len(prefix) == 0 {
		// The rows of spilled collections, which follow those of the entries, do not count.
		end = spill.GroupKey(0)
	}
	n, err := t.db.EstimateDiskUsage(t.space.bounds(prefix, end))
	return int64(n), withRemedy(err)
}

// lastKey sorts after all row keys.
var lastKey = []byte{0xff, 0xff}
