package lsm

import (
	"errors"
	"fmt"
	"io"
	"slices"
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
	c := &capture{tier: t, dir: dir, overlay: overlayWriter{fs: t.disk.fs, path: dir + "-overlay"}}
	c.hot = heldRows{to: &c.overlay, isReleased: t.parked == nil}
	return c
}

// capture is a point-in-time copy of a database: a directory with hard links to its files, and an overlay. Pebble's
// empty marker files are not listed; makeMarkers recreates them.
type capture struct {
	tier *Tier
	// dir is the directory of links, unless the capture shares those of an earlier capture.
	dir   string
	links *links
	has   features
	files []heap.TierFile
	// hot takes the rows for the overlay.
	hot     heldRows
	overlay overlayWriter
}

func (c *capture) Overlay() heap.Rows { return &c.hot }

func (c *capture) Capture() error {
	if err := c.captureDatabase(); err != nil {
		return err
	}
	if err := c.hot.release(); err != nil {
		return err
	}
	c.has.overlaid = c.overlay.w != nil
	c.has.patched = c.overlay.patched || c.tier.patched.Load()
	c.has.spilled = c.tier.spilled.Load()
	c.files = slices.Clone(c.links.files)
	if !c.has.overlaid {
		return nil
	}
	f, err := c.overlay.close()
	c.files = append(c.files, f)
	return err
}

// captureDatabase sets links.
func (c *capture) captureDatabase() error {
	t := c.tier
	if err := t.flushAndWait(); err != nil {
		return err
	}
	if t.parked != nil {
		return c.captureParked()
	}
	return c.link(func(dir string) error { return t.db.Checkpoint(dir) })
}

// link sets links to a new directory, which create fills, and lists its files.
func (c *capture) link(create func(dir string) error) error {
	t := c.tier
	c.links = newLinks(t.disk.fs, c.dir)
	if err := create(c.dir); err != nil {
		return withRemedy(err)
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
		// The manifest of an open database grows with each snapshot, but that of a parked one is only ever replaced.
		isImmutable := isTable(name) || t.parked != nil
		file := heap.TierFile{Name: name, Immutable: isImmutable, Exclusive: !isImmutable, Size: sum.size, CRC: sum.crc}
		c.links.files = append(c.links.files, file)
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
	if name == overlayName {
		return fs.Open(c.overlay.path)
	}
	return fs.Open(fs.PathJoin(c.links.dir, name))
}

func (c *capture) Close() error {
	if c.overlay.w != nil {
		_, _ = c.overlay.close() // the overlay is discarded
	}
	err := c.links.release()
	c.links = nil
	if c.overlay.file != nil {
		err = errors.Join(err, c.tier.disk.fs.Remove(c.overlay.path))
	}
	return err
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
