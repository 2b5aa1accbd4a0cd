package snapshot

import (
	"context"
	"path"
	"slices"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage"
)

// Chain reads the keyed state of a subtask from a full data file and the deltas that follow it, as
// if they were one file. It is safe for concurrent use.
type Chain struct {
	// files are ordered oldest first.
	files []*FileReader
}

// readAhead is the total number of bytes of deltas that a Chain prefetches and keeps. Deltas are
// many and small, so one read per file is cheaper than one per key group.
const readAhead = 32 << 20

// OpenChain opens the data files of one subtask of the snapshot in dir. files must be ordered
// oldest first, and every file after the first must be a delta. groups are the key groups that the
// caller will read; they are prefetched from the deltas. A small chain takes one request per file.
func OpenChain(ctx context.Context, blobs storage.Blobs, dir string, files []File, groups keygroup.Range) (*Chain, error) {
	var size int64
	for _, f := range files {
		size += min(max(f.Size, 0), smallFile+1)
	}
	return openChain(ctx, blobs, dir, files, groups, size <= smallFile)
}

// openChain is OpenChain. If whole is true, it reads each file in one request and keeps it.
func openChain(ctx context.Context, blobs storage.Blobs, dir string, files []File, groups keygroup.Range, whole bool) (*Chain, error) {
	c := &Chain{}
	left, ahead := storage.LimitAhead(ctx, readAhead), map[*FileReader]byteRange{}
	err := concurrent.InOrder(ctx, concurrent.Window[File]{Items: storage.Concurrency(blobs)}, files,
		func(ctx context.Context, want File) (*FileReader, error) {
			return openFile(ctx, blobs, path.Join(dir, want.Name), want, whole)
		},
		func(_ File, f *FileReader, err error) error {
			c.files = append(c.files, f)
			if err != nil || len(c.files) == 1 {
				return err
			}
			if !f.isDelta {
				return f.wrap(malformed("expected a delta, but the file holds full state"))
			}
			if r := f.rangeOf(groups); r.end > r.off && r.end-r.off <= left {
				ahead[f], left = r, left-(r.end-r.off)
			}
			return nil
		})
	if err != nil {
		return nil, err
	}
	err = concurrent.Each(ctx, storage.Concurrency(blobs), c.files, func(ctx context.Context, f *FileReader) (err error) {
		if r, ok := ahead[f]; ok {
			if f.ahead, err = f.read(ctx, r.off, r.end-r.off); err != nil {
				return f.wrap(err)
			}
			f.aheadAt = r.off
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// rangeOf returns the byte range that covers the payloads of groups. Without any, it ends before it begins.
func (f *FileReader) rangeOf(groups keygroup.Range) byteRange {
	r := byteRange{off: f.want.Size}
	for _, g := range f.groups {
		if groups.Contains(g.group) {
			r.off, r.end = min(r.off, g.offset), max(r.end, g.offset+g.length)
		}
	}
	return r
}

// Groups returns the key groups in the files, ascending.
func (c *Chain) Groups() []int {
	var groups []int
	for _, f := range c.files {
		groups = append(groups, f.Groups()...)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// Operators returns the ids of the operators that have, or had, state in the
// files, sorted.
func (c *Chain) Operators() []string {
	var ids []string
	for _, f := range c.files {
		ids = append(ids, f.Operators()...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (c *Chain) name() string {
	if len(c.files) == 0 {
		return "(none)"
	}
	return c.files[0].name
}

// isDeltaKind reports whether sections of this kind may only appear in deltas.
func isDeltaKind(kind string) bool { return kind == ChangedKeys || kind == AllKeys }
