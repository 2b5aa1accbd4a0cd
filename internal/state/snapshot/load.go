package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage"
)

// Loader receives the keyed state of an operator. A small key group arrives as sections. A large one
// arrives as BeginGroup, its values, and EndGroup. No method may keep the bytes of its arguments, except
// for the section of raw state.
type Loader interface {
	// BufferBytes returns the size of the largest key group that may be read into memory at once.
	BufferBytes() int
	// RestoreSection receives count entries of a state. Raw state always arrives in this form.
	RestoreSection(group int, st State, count int, data []byte) error
	// BeginGroup announces the values of a key group. keys and bytes are estimates.
	BeginGroup(group, keys int, bytes int64) error
	// TakesPieces reports whether a value of the named state may arrive as several pieces.
	TakesPieces(state string) bool
	// RestoreValue receives a value or its next piece. Keys ascend by hash and then by their bytes. The
	// values of a key are adjacent, and so are the pieces of a value.
	RestoreValue(st *State, key, value []byte) error
	EndGroup() error
	// NoteBase receives the index of the newest file of a chain that holds the full state of a key group, and the
	// stored size of that state.
	NoteBase(group, file int, bytes int64)
}

// StateNamed returns the state of the operator with a name, or nil.
func (op *Operator) StateNamed(name string) *State {
	if i := slices.IndexFunc(op.States, func(st State) bool { return st.Name == name }); i >= 0 {
		return &op.States[i]
	}
	return nil
}

// LoadRange calls Load for each of the chain's key groups in groups. It reads the next key groups
// meanwhile, as far as they fit into a second buffer of the loader's size.
func (c *Chain) LoadRange(ctx context.Context, groups keygroup.Range, op *Operator, to Loader) error {
	wanted := slices.DeleteFunc(c.Groups(), func(g int) bool { return !groups.Contains(g) })
	if len(wanted) == 0 {
		return nil
	}
	budget := storage.LimitAhead(ctx, int64(to.BufferBytes()))
	size := func(g int) (n int64) {
		for _, f := range c.files {
			for _, r := range f.partRanges(g, op.ID) {
				n += r.end - r.off
			}
		}
		return n
	}
	prefetch := func(ctx context.Context, g int) (_ *Chain, err error) {
		held, room := &Chain{slices.Clone(c.files)}, budget/2
		if size(g) > room {
			return c, nil
		}
		for i := 0; i < len(c.files) && err == nil; i++ {
			held.files[i], err = c.files[i].holding(ctx, g, op.ID, &room)
		}
		return held, err
	}
	window := concurrent.Window[int]{Items: storage.Concurrency(c.files[0].blobs), Bytes: budget, Size: size}
	if !slices.ContainsFunc(c.files, func(f *FileReader) bool { return int64(len(f.ahead)) < f.want.Size }) {
		window.Items = 1 // All files are in memory, so further goroutines would have nothing to wait for.
	}
	return concurrent.InOrder(ctx, window, wanted, prefetch, func(g int, held *Chain, err error) error {
		if err != nil {
			return err
		}
		return held.Load(ctx, g, op, to)
	})
}

// maxMergedGroup is the size of the largest key group that is merged into sections in memory. That takes three further
// copies, which for a key group of 9 MB are more than the running job needs.
const maxMergedGroup = 2 << 20

// Load passes the merged state of an operator in key group g to a loader. It skips the states that op does
// not list. Its memory is bounded by the loader's buffer, the largest element, and the patches of one key.
func (c *Chain) Load(ctx context.Context, g int, op *Operator, to Loader) error {
	m := groupMerger{group: g, op: op, to: to}
	defer m.close()
	held, room := c.filesFor(g), int64(to.BufferBytes())
	for i, f := range slices.Backward(held.files) {
		f, err := f.holding(ctx, g, op.ID, &room)
		if err == nil {
			held.files[i], err = f, m.addFile(ctx, f)
		}
		if err != nil {
			return err
		}
		if m.isComplete() {
			c.noteBase(g, f, to)
			break
		}
	}
	if m.isComplete() && m.bytes > int64(min(to.BufferBytes(), maxMergedGroup)) {
		return c.inGroup(g, m.run())
	}
	sections, err := held.ReadOperator(ctx, g, op.ID)
	if err != nil {
		return err
	}
	for err == nil {
		var h SectionHeader
		var data []byte
		if h, data, err = sections.Next(); errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && op.StateNamed(h.State.Name) != nil {
			err = to.RestoreSection(g, h.State, h.Count, data)
		}
	}
	return c.inGroup(g, err)
}

// noteBase tells a loader that base, or the file of which it is a copy, holds the full state of key group g.
func (c *Chain) noteBase(g int, base *FileReader, to Loader) {
	var size int64
	if i, ok := base.search(g); ok {
		size = base.groups[i].length
	}
	to.NoteBase(g, slices.IndexFunc(c.files, func(f *FileReader) bool { return f.want == base.want }), size)
}

// filesFor returns a copy of the chain without the deltas that have no effect on key group g. The newest file always
// has one, because it replaces all raw state.
func (c *Chain) filesFor(g int) (needed Chain) {
	for i, f := range c.files {
		if _, holds := f.search(g); holds || i == 0 || i == len(c.files)-1 {
			needed.files = append(needed.files, f)
		}
	}
	return needed
}

func (c *Chain) inGroup(g int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s, key group %d: %w", c.name(), g, err)
}

// holding returns a reader of the same file that has prefetched the sections of an operator in key group
// g, if they need at most *room bytes. It subtracts their size from *room.
func (f *FileReader) holding(ctx context.Context, g int, operator string, room *int64) (*FileReader, error) {
	ranges := f.partRanges(g, operator)
	if len(ranges) != 1 || ranges[0].end-ranges[0].off > *room {
		return f, nil
	}
	b, err := f.read(ctx, ranges[0].off, ranges[0].end-ranges[0].off)
	if err != nil {
		return nil, f.wrap(err)
	}
	held := *f
	held.ahead, held.aheadAt = b, ranges[0].off
	*room -= int64(len(b))
	return &held, nil
}
