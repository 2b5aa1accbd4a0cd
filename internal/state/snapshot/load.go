package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage"
)

// Loader receives the keyed state of an operator. A key group arrives as its raw state, followed by BeginGroup, its
// values, and EndGroup. Those calls may be omitted if it has no values. No method may keep the bytes of its
// arguments, except for the section of raw state.
type Loader interface {
	// BufferBytes returns the size of the largest key group that may be read into memory at once.
	BufferBytes() int
	// RestoreSection receives a section of raw state.
	RestoreSection(group int, st State, count int, data []byte) error
	// BeginGroup announces the values of a key group. keys and bytes are estimates.
	BeginGroup(group, keys int, bytes int64) error
	// TakesPieces reports whether a value of the named state may arrive as several pieces.
	TakesPieces(state string) bool
	// RestoreValue receives a value or its next piece. Keys ascend by hash and then by their bytes. The
	// values of a key are adjacent, and so are the pieces of a value. Within a key group, the values of a state
	// have the same pointer st, whose target does not change.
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
	m := groupMerger{op: op, to: to} // One merger takes all key groups, so that they share its buffers.
	defer m.buffer.close()
	return concurrent.InOrder(ctx, window, wanted, prefetch, func(g int, held *Chain, err error) error {
		if err != nil {
			return err
		}
		return held.load(ctx, g, &m)
	})
}

// Load passes the merged state of an operator in key group g to a loader. It skips the states that op does
// not list. Its memory is bounded by the loader's buffer, the largest element, and the patches of one key.
func (c *Chain) Load(ctx context.Context, g int, op *Operator, to Loader) error {
	m := groupMerger{op: op, to: to}
	defer m.buffer.close()
	return c.load(ctx, g, &m)
}

func (c *Chain) load(ctx context.Context, g int, m *groupMerger) error {
	m.begin(g)
	defer m.end()
	room := int64(m.bufferBytes)
	for i, f := range slices.Backward(c.files) {
		// A delta that lacks the key group has no effect on it, except that the newest file replaces all raw state.
		if _, holds := f.search(g); !holds && f.isDelta && i < len(c.files)-1 {
			continue
		}
		f, err := f.holding(ctx, g, m.op.ID, &room)
		if err != nil {
			return err
		}
		whole, err := m.addFile(ctx, f)
		if err != nil {
			return err
		}
		if whole {
			m.to.NoteBase(g, i, f.groupBytes(g))
			return c.inGroup(g, m.run())
		}
	}
	return c.inGroup(g, malformed("operator %s: the files hold only deltas and no full state", m.op.ID))
}

// groupBytes returns the stored size of key group g, which is 0 if the file lacks it.
func (f *FileReader) groupBytes(g int) int64 {
	if i, ok := f.search(g); ok {
		return f.groups[i].length
	}
	return 0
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
	off, size := ranges[0].off, ranges[0].end-ranges[0].off
	*room -= size
	if f.holds(off, size) {
		return f, nil
	}
	b, err := f.read(ctx, off, size)
	if err != nil {
		return nil, f.wrap(err)
	}
	held := *f
	held.ahead, held.aheadAt = b, off
	return &held, nil
}
