package lsm

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/spill"
)

// An update of a parked database creates, links and removes dozens of files and takes milliseconds, however few rows have
// changed. So while the journal is small, a snapshot puts the update off: it has the same files as the previous snapshot,
// and the rows of the journal are in its overlay. Each further snapshot repeats those rows, until the repetitions have cost
// about as much as an update.

const (
	// maxOverlaid bounds the bytes of the journal that the snapshots between two updates put into their overlays together.
	// With changes of 1 KiB between two snapshots, every tenth snapshot updates the database, and with 16 KiB every third.
	maxOverlaid = 64 << 10
	// An overlay counts as overlayCost more bytes, so that an idle store does not upload its last change a thousand times.
	overlayCost = 2 << 10
)

// overlaidWithJournal returns what parked.overlaid would be after another snapshot that puts the update off.
func (p *parked) overlaidWithJournal() int64 { return p.overlaid + p.journal.size + overlayCost }

// captureParked is Capture for a parked database, without the end of the overlay.
func (c *capture) captureParked() error {
	t := c.tier
	rows, fits, err := c.journalForOverlay()
	if err != nil {
		return t.failOn(err)
	}
	if fits {
		t.parked.overlaid = t.parked.overlaidWithJournal()
		c.hot.addBeneath(rows)
	} else if err := t.update(); err != nil {
		return err
	}
	return c.shareLinks()
}

var errNotForOverlay = errors.New("an overlay cannot hold this write")

// journalForOverlay returns the writes of the journal in their order, if the snapshot should put the update off.
func (c *capture) journalForOverlay() (rows []overlayRow, fits bool, err error) {
	t, p := c.tier, c.tier.parked
	// With an empty journal, an update does nothing.
	isCheaper := p.journal.size > 0 && p.overlaidWithJournal() <= maxOverlaid
	if !p.exists() || !isCheaper || c.hot.isReleased {
		return nil, false, nil
	}
	elements := spill.GroupKey(0)
	err = p.journal.each(func(batch []byte) error {
		return eachWrite(batch, len(t.space), func(kind pebble.InternalKeyKind, key, row []byte) error {
			// An overlay has no rows of spilled collections, and only one patch for a key.
			isWhole := kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindDelete
			if !isWhole || bytes.Compare(key, elements) >= 0 {
				return errNotForOverlay
			}
			rows = append(rows, newOverlayRow(key, row))
			return nil
		})
	})
	if errors.Is(err, errNotForOverlay) {
		return nil, false, nil
	}
	return rows, err == nil, err
}

// newOverlayRow copies a key and its row.
func newOverlayRow(key, row []byte) overlayRow {
	both := slices.Concat(key, row)
	return overlayRow{key: both[:len(key)], row: both[len(key):]}
}

// heldRows holds the first rows for an overlay in memory, so that the rows of a journal can be merged with them.
type heldRows struct {
	to heap.Rows
	// isReleased is true once the rows go directly to the overlay.
	isReleased bool
	rows       []overlayRow
	size       int
}

// Put implements heap.Rows.
func (h *heldRows) Put(key, row []byte) error {
	if h.isReleased {
		return h.to.Put(key, row)
	}
	h.rows = append(h.rows, newOverlayRow(key, row))
	h.size += len(key) + len(row)
	// A patch needs the newest row of its key in the database.
	if h.size > maxOverlaid || heap.IsPatch(row) {
		return h.release()
	}
	return nil
}

// Delete implements heap.Rows. An empty row is a tombstone.
func (h *heldRows) Delete(key []byte) error { return h.Put(key, nil) }

// addBeneath adds writes that are older than the held rows, and keeps the newest row of each key.
func (h *heldRows) addBeneath(writes []overlayRow) {
	rows := slices.Concat(writes, h.rows)
	// Of the rows with equal keys, a stable sort and CompactFunc keep the first.
	slices.Reverse(rows)
	slices.SortStableFunc(rows, func(x, y overlayRow) int { return bytes.Compare(x.key, y.key) })
	h.rows = slices.CompactFunc(rows, func(x, y overlayRow) bool { return bytes.Equal(x.key, y.key) })
}

// release passes the held rows on.
func (h *heldRows) release() error {
	rows := h.rows
	h.rows = nil
	h.isReleased = true
	for _, r := range rows {
		if err := h.to.Put(r.key, r.row); err != nil {
			return err
		}
	}
	return nil
}

// links is a directory with the files of a database at one point in time. The last of its users removes it.
type links struct {
	fs    vfs.FS
	dir   string
	files []heap.TierFile
	users atomic.Int32
}

// newLinks returns links with one user. It does not create the directory.
func newLinks(fs vfs.FS, dir string) *links {
	l := &links{fs: fs, dir: dir}
	l.users.Store(1)
	return l
}

// release removes a user. l may be nil.
func (l *links) release() error {
	if l == nil || l.users.Add(-1) > 0 {
		return nil
	}
	return l.fs.RemoveAll(l.dir)
}

// shareLinks gives the capture the links to the files of a parked database. The first capture after an update creates them.
func (c *capture) shareLinks() error {
	p := c.tier.parked
	if p.links != nil {
		c.links = p.links
		c.links.users.Add(1)
		return nil
	}
	if err := c.link(c.tier.linkParked); err != nil {
		return err
	}
	p.links = c.links
	p.links.users.Add(1)
	return nil
}

// dropLinks must be called when the files of a parked database change.
func (p *parked) dropLinks() error {
	l := p.links
	p.links = nil
	return l.release()
}

// linkParked is DB.Checkpoint for a parked database.
func (t *Tier) linkParked(dir string) error {
	fs := t.disk.fs
	err := fs.MkdirAll(dir, 0o777)
	for _, name := range t.parked.files {
		from, to := fs.PathJoin(t.dir, name), fs.PathJoin(dir, name)
		switch {
		case err != nil:
		case isTable(name):
			err = vfs.LinkOrCopy(fs, from, to)
		case strings.HasPrefix(name, manifestPrefix):
			err = vfs.Copy(fs, from, to)
		}
	}
	return err
}
