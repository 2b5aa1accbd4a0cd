package heap

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// encodeFromTier writes the state of a key group from the tier's snapshot.
func (f *Frozen) encodeFromTier(g int, w GroupWriter) error {
	if err := f.FlushDirty(false); err != nil {
		return err
	}
	if f.flush.snap == nil {
		return errors.New("cannot encode a snapshot that was flushed to be stored as files")
	}
	c := f.core
	if f.scratch == nil {
		f.scratch = newScratch()
	}
	r := &RowReader{
		fields: c.fields, layout: c.cache.layout, heads: headsIndex(c.cache.layout),
		keyBytes: c.keyBytes, limit: c.BufferBytes(), prune: f.prune, elements: f.flush.snap.Scan,
	}
	r.entries = func(g int, found func(key, row []byte) error) error {
		if err := f.flush.snap.Scan(appendPrefix(nil, g, 0)[:groupBytes], found); err != nil {
			return c.cache.tierError(err)
		}
		return nil
	}
	// A key group that exceeds the limit is scanned twice. Reused buffers leave no garbage, so they can be twice as
	// large in the same memory.
	r.limit = min(2*r.limit, maxBuffer)
	if len(f.scratch.sections) != len(r.layout) {
		f.scratch.sections = make([][]byte, len(r.layout))
	}
	r.buffers = f.scratch.sections
	return r.Write(g, w)
}

// RowReader converts the rows of a tier's snapshot to canonical values.
type RowReader struct {
	// fields has the order of layout. It may have the heads of spilled collections, at the index heads.
	fields          []*entry.Field
	layout          []snapshot.State
	heads           int
	keyBytes, limit int
	entries         GroupScan
	elements        spill.ScanFunc
	// prune removes the expired parts of a value. It returns nil if the whole value has expired.
	prune func(*entry.Field, []byte) ([]byte, error)

	rows   rowParser
	values [entry.MaxFields][]byte
	writer snapshot.PieceWriter
	// buffers is nil, or has a buffer for each state, which Write reuses.
	buffers [][]byte
}

// GroupScan calls found with the rows of the entries of a key group, in order.
type GroupScan func(group int, found func(key, row []byte) error) error

// NewRowReader returns a reader of rows with the given key format and layout. It removes no expired state.
func NewRowReader(key codec.Format, layout []snapshot.State, entries GroupScan, elements spill.ScanFunc) *RowReader {
	r := &RowReader{layout: layout, keyBytes: key.Size, limit: maxBuffer, entries: entries, elements: elements}
	r.prune = func(_ *entry.Field, value []byte) ([]byte, error) { return value, nil }
	for _, st := range layout {
		r.fields = append(r.fields, &entry.Field{Name: st.Name, Kind: entry.Kind(st.Kind), Format: st.Format, Key: st.Key, TTL: st.TTL})
	}
	r.heads = headsIndex(layout)
	if r.heads == len(layout) {
		// The layout does not list the heads, so they have the bit after all states.
		r.fields = append(r.fields, nil)
	}
	r.fields[r.heads] = &entry.Field{Name: spill.HeadsName}
	return r
}

// valueFunc receives the value of a key in the state with an index: either whole, or as pieces.
type valueFunc func(state int, key, value []byte, all Pieces) error

// each calls fn with the values of a key group, in key order. mask has a bit for each state to read.
func (r *RowReader) each(g int, mask uint32, fn valueFunc) error {
	return r.entries(g, func(key, row []byte) error {
		if len(key) < prefixBytes {
			return errRow
		}
		present, heads, err := r.parse(row)
		// The spilled collections come first. Each clears its bit, because the value in the row is only its tail.
		for i := 0; err == nil && (len(heads) > 0 || present&mask != 0); present &^= 1 << i {
			if len(heads) > 0 {
				var h spill.StoredHead
				if h, heads, err = spill.CutHead(heads); err != nil || h.Field >= len(r.layout) || h.Field == r.heads {
					return errRow
				}
				if i = h.Field; mask&(1<<i) != 0 {
					err = fn(i, key[prefixBytes:], nil, r.piecesOf(g, h))
				}
			} else {
				i = bits.TrailingZeros32(present & mask)
				err = r.unexpired(i, r.values[i], func(value []byte) error { return fn(i, key[prefixBytes:], value, nil) })
			}
			if err != nil {
				return fmt.Errorf("state %q: %w", r.layout[i].Name, err)
			}
		}
		return err
	})
}

// parse sets r.values to the values of a row. It returns their presence bits and the row's heads.
func (r *RowReader) parse(row []byte) (present uint32, heads []byte, err error) {
	clear(r.values[:min(len(r.layout), len(r.values))])
	for err = r.rows.open(r.fields, row); err == nil && r.rows.left != 0; {
		var i int
		var value []byte
		if i, value, _, err = r.rows.next(r.fields); i == r.heads {
			heads = value
		} else {
			r.values[i], present = value, present|1<<i
		}
	}
	return present, heads, err
}

// unexpired calls emit with the part of a value that has not expired, if there is one.
func (r *RowReader) unexpired(state int, value []byte, emit func([]byte) error) error {
	value, err := r.prune(r.fields[state], value)
	if err != nil || value == nil {
		return err
	}
	return emit(value)
}

// piecesOf returns a spilled collection of the current row.
func (r *RowReader) piecesOf(g int, h spill.StoredHead) Pieces {
	return func(emit func([]byte) error) error {
		r.writer.Reset(func(piece []byte) error { return r.unexpired(h.Field, piece, emit) })
		err := h.Export(&r.writer, r.elements, g, &r.layout[h.Field], r.values[h.Field])
		return cmp.Or(err, r.writer.Flush())
	}
}

// Write writes the sections of a key group.
func (r *RowReader) Write(g int, w GroupWriter) error {
	sections := make([]sectionBuilder, len(r.layout))
	for i, st := range r.layout {
		sections[i] = sectionBuilder{state: st, keyBytes: r.keyBytes, limit: r.limit / len(sections), largeValue: min(snapshot.LargeValue, r.limit)}
	}
	for i, buffer := range r.buffers {
		sections[i].data = buffer[:0]
	}
	add := func(i int, key, value []byte, all Pieces) error {
		if all != nil {
			return sections[i].addPieces(key, all)
		}
		return sections[i].add(key, value)
	}
	if err := r.each(g, entry.Present, add); err != nil {
		return err
	}
	for i := range sections {
		// A section that has outgrown its buffer was only measured, and is written by a scan of its own.
		if err := sections[i].finish(w, func() error { return r.each(g, 1<<i, add) }); err != nil {
			return fmt.Errorf("state %q: %w", r.layout[i].Name, err)
		}
	}
	for i := range r.buffers {
		r.buffers[i] = sections[i].data
	}
	return nil
}

// Load passes the values of a key group to a loader. It skips the states that op does not list. spilled
// estimates the bytes of the spilled collections.
func (r *RowReader) Load(g int, op *snapshot.Operator, spilled int64, to snapshot.Loader) error {
	// The loader needs the size first, to decide whether the key group goes to memory or to disk.
	keys := 0
	size := spilled
	err := r.entries(g, func(key, row []byte) error {
		keys++
		size += int64(len(key) + len(row))
		return nil
	})
	if err != nil || keys == 0 {
		return err
	}
	var mask uint32
	for i, st := range r.layout {
		if op.StateNamed(st.Name) != nil {
			mask |= 1 << i
		}
	}
	if err := to.BeginGroup(g, keys, size); err != nil {
		return err
	}
	err = r.each(g, mask, func(i int, key, value []byte, all Pieces) error {
		if all == nil {
			return to.RestoreValue(&r.layout[i], key, value)
		}
		return all(func(piece []byte) error { return to.RestoreValue(&r.layout[i], key, piece) })
	})
	if err != nil {
		return err
	}
	return to.EndGroup()
}
