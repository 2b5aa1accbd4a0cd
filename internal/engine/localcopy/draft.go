package localcopy

import (
	"errors"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

// draft is a local file that is being written under a random name. It keeps no file open, because a
// restore may begin thousands of files that it never finishes. It is not safe for concurrent use.
type draft struct {
	copy *Copy
	name string
	mask localdisk.Mask
	// sums covers the content up to its first gap, and ahead holds the ranges after that gap.
	sums  localdisk.Sums
	ahead []span
	// err is the first failure, which has been reported. Later calls only return it.
	err error
}

type span struct{ start, end int64 }

// newDraft begins a file of at least the given size. The caller must call publish or discard.
func (c *Copy) newDraft(size int64) *draft {
	d := &draft{copy: c, name: localdisk.RandomName(), mask: localdisk.NewMask(), sums: localdisk.Sums{Blocks: blocks}}
	c.mu.Lock()
	c.drafts[d.name] = true
	c.mu.Unlock()
	d.try(c.folder.Claim)
	d.try(func() error { return c.space().admit(size) })
	d.try(func() error { return os.WriteFile(d.path(), nil, 0o660) })
	return d
}

func (d *draft) path() string { return d.copy.folder.Path(d.name) }

// try runs a step unless an earlier step has failed.
func (d *draft) try(step func() error) {
	if d.err != nil {
		return
	}
	d.err = step()
	if d.err != nil {
		d.copy.diskFailed(d.err)
		d.discard()
	}
}

func (d *draft) withFile(use func(*os.File) error) {
	d.try(func() error {
		f, err := os.OpenFile(d.path(), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(use(f), f.Close())
	})
}

// Write appends to the content.
func (d *draft) Write(p []byte) (int, error) {
	d.writeAt(p, d.sums.Size)
	if d.err != nil {
		return 0, d.err
	}
	return len(p), nil
}

// writeAt adds a range of the content. Ranges may overlap, and may come in any order.
func (d *draft) writeAt(p []byte, off int64) {
	end := off + int64(len(p))
	if end <= d.sums.Size {
		return
	}
	d.try(func() error { return d.copy.space().admit(int64(len(p))) })
	d.withFile(func(f *os.File) error {
		if err := d.writeMasked(f, p, off); err != nil {
			return err
		}
		if off > d.sums.Size {
			d.ahead = append(d.ahead, span{off, end})
			return nil
		}
		_, _ = d.sums.Write(p[d.sums.Size-off:]) // It cannot fail.
		return d.sumAhead(f)
	})
}

type maskBuffer [256 << 10]byte

// maskBuffers holds unused buffers. A restore may have thousands of drafts, so they have none of their own.
var maskBuffers = sync.Pool{New: func() any { return new(maskBuffer) }}

// writeMasked writes a masked copy of p, in parts that stay in the processor's cache.
func (d *draft) writeMasked(f *os.File, p []byte, off int64) error {
	buffer := maskBuffers.Get().(*maskBuffer)
	defer maskBuffers.Put(buffer)
	for part := range slices.Chunk(p, len(buffer)) {
		masked := append(buffer[:0], part...)
		d.mask.Apply(masked, off)
		if _, err := f.WriteAt(masked, off); err != nil {
			return err
		}
		off += int64(len(part))
	}
	return nil
}

// sumAhead extends the sums over the ranges that no longer follow a gap.
func (d *draft) sumAhead(f *os.File) error {
	for {
		i := slices.IndexFunc(d.ahead, func(s span) bool { return s.start <= d.sums.Size })
		if i < 0 {
			return nil
		}
		n := max(d.ahead[i].end-d.sums.Size, 0)
		d.ahead = slices.Delete(d.ahead, i, i+1)
		if _, err := io.Copy(&d.sums, io.NewSectionReader(d.mask.Reader(f), d.sums.Size, n)); err != nil {
			return err
		}
	}
}

// publish makes the draft the local file of an item. It returns snapshot.ErrChecksum for other content.
func (d *draft) publish(it item) error {
	defer d.discard()
	matches := d.sums.Size == it.Size && d.sums.CRC == it.CRC
	if d.err == nil && !matches {
		return snapshot.ErrChecksum
	}
	d.withFile(func(f *os.File) error {
		_, err := f.WriteAt(trailer(&d.sums, it, d.mask), it.Size)
		return err
	})
	killpoint.Reach("copy.written")
	d.try(func() error { return os.Rename(d.path(), d.copy.folder.Path(it.key)) })
	return d.err
}

// discard deletes the file unless it is published. It may be called again.
func (d *draft) discard() {
	_ = os.Remove(d.path()) // prune tries again, and reports a failure.
	d.copy.mu.Lock()
	defer d.copy.mu.Unlock()
	delete(d.copy.drafts, d.name)
}
