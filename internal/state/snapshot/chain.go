package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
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

// ReadOperator returns the merged state of one operator in key group g: for each key, the entries
// of the newest file that changed the key, with patches applied. The reader is empty if the operator
// has no state in g.
func (c *Chain) ReadOperator(ctx context.Context, g int, operator string) (*GroupReader, error) {
	r := &GroupReader{Group: g}
	var newer keyList
	var sections []mergedSection
	var patched patchedStates
	for i := len(c.files) - 1; i >= 0; i-- {
		f := c.files[i]
		if len(c.files) == 1 && !f.isDelta {
			return f.readIfPresent(ctx, g, operator)
		}
		p, err := f.part(ctx, g, operator)
		if err == nil {
			err = patched.read(p, newer)
		}
		if err == nil {
			err = p.drop(newer, i == len(c.files)-1)
		}
		if err == nil && p.whole {
			p.sections = append(p.sections, patched.sections()...)
		}
		if err != nil {
			return nil, f.wrap(fmt.Errorf("key group %d, operator %s: %w", g, operator, err))
		}
		if sections, err = mergeSections(sections, p.sections); err != nil {
			return nil, f.wrap(fmt.Errorf("key group %d, operator %s: %w", g, operator, err))
		}
		if p.whole {
			r.merged = sections
			return r, nil
		}
		newer = newer.with(p.changed)
	}
	return nil, fmt.Errorf("snapshot file %s: %w", c.name(), malformed("key group %d, operator %s: the files hold only deltas and no full state", g, operator))
}

func (c *Chain) name() string {
	if len(c.files) == 0 {
		return "(none)"
	}
	return c.files[0].name
}

// readIfPresent is like ReadOperator, but returns an empty reader if the file lacks the key group.
func (f *FileReader) readIfPresent(ctx context.Context, g int, operator string) (*GroupReader, error) {
	if _, ok := f.search(g); !ok {
		return &GroupReader{Group: g}, nil
	}
	return f.ReadOperator(ctx, g, operator)
}

// chainPart is the state of one operator and key group in one file.
type chainPart struct {
	sections []mergedSection
	// patches are the sections of kind MapPatchKind.
	patches []mergedSection
	// changed lists the keys whose entries in older files are obsolete or patched. whole is true if
	// all entries in older files are obsolete.
	changed keyList
	whole   bool
}

func (f *FileReader) part(ctx context.Context, g int, operator string) (*chainPart, error) {
	r, err := f.readIfPresent(ctx, g, operator)
	if err != nil {
		return nil, err
	}
	p := &chainPart{whole: !f.isDelta}
	for {
		h, data, err := r.Next()
		if errors.Is(err, io.EOF) {
			return p, nil
		}
		if err != nil {
			return nil, err
		}
		switch h.State.Kind {
		case ChangedKeys:
			if p.changed != nil || p.whole {
				return nil, malformed("unexpected second list of changed keys")
			}
			if p.changed, err = changedKeys(h, data); err != nil {
				return nil, err
			}
		case AllKeys:
			p.whole = true
		case MapPatchKind:
			if !f.hasPatches || p.whole {
				return nil, malformed("unexpected patches of state %q", h.State.Name)
			}
			p.patches = append(p.patches, mergedSection{h, data})
		case RawKind:
			p.sections = append(p.sections, mergedSection{h, data})
		default:
			if !p.whole && p.changed == nil {
				return nil, malformed("state %q precedes the list of changed keys", h.State.Name)
			}
			p.sections = append(p.sections, mergedSection{h, data})
		}
	}
}

// drop removes the entries of the keys that newer files have changed. Raw state is kept only in the
// newest file.
func (p *chainPart) drop(newer keyList, newest bool) error {
	kept := p.sections[:0]
	for _, s := range p.sections {
		if s.head.State.Kind == RawKind {
			if newest {
				kept = append(kept, s)
			}
			continue
		}
		if err := s.drop(newer); err != nil {
			return fmt.Errorf("state %q: %w", s.head.State.Name, err)
		}
		if s.head.Count > 0 {
			kept = append(kept, s)
		}
	}
	p.sections = kept
	return nil
}

// drop removes the entries of the given keys from the section.
func (s *mergedSection) drop(keys keyList) error {
	if len(keys) == 0 {
		return nil
	}
	kept, count := make([]byte, 0, len(s.data)), 0
	c := newSectionCursor(*s)
	for ; c.err == nil && !c.done; c.advance() {
		for len(keys) > 0 && keys[0].Compare(c.key) < 0 {
			keys = keys[1:]
		}
		if len(keys) > 0 && keys[0].Compare(c.key) == 0 {
			continue
		}
		kept = append(kept, c.entry...)
		count++
	}
	s.data, s.head.Count = kept, count
	return c.err
}

// keyList is sorted by hash, then by encoded key, and has no duplicates.
type keyList []Key

// changedKeys decodes a section of kind ChangedKeys. On success the list is not nil.
func changedKeys(h SectionHeader, data []byte) (keyList, error) {
	if h.Count > len(data)/max(h.KeyFormat.Size, 1) {
		return nil, malformed("%d changed keys in %d bytes", h.Count, len(data))
	}
	keys := make(keyList, 0, h.Count)
	for n := range h.Count {
		key, rest, err := Item(data, h.KeyFormat.Size)
		if err != nil {
			return nil, malformed("changed key %d of %d: %v", n+1, h.Count, err)
		}
		k := Key{keygroup.HashEncoded(key), key}
		if n > 0 && keys[n-1].Compare(k) >= 0 {
			return nil, malformed("changed key %d of %d is out of order", n+1, h.Count)
		}
		keys, data = append(keys, k), rest
	}
	if len(data) > 0 {
		return nil, malformed("%d trailing bytes after the last of %d changed keys", len(data), h.Count)
	}
	return keys, nil
}

// with returns the union of two lists.
func (l keyList) with(o keyList) keyList {
	if len(l) == 0 {
		return o
	}
	out := make(keyList, 0, len(l)+len(o))
	for len(l) > 0 && len(o) > 0 {
		switch c := l[0].Compare(o[0]); {
		case c < 0:
			out, l = append(out, l[0]), l[1:]
		case c > 0:
			out, o = append(out, o[0]), o[1:]
		default:
			out, l, o = append(out, l[0]), l[1:], o[1:]
		}
	}
	return append(append(out, l...), o...)
}

// isDeltaKind reports whether sections of this kind may only appear in deltas.
func isDeltaKind(kind string) bool { return kind == ChangedKeys || kind == AllKeys }
