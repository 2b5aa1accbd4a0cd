package savepoint

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/ordered/memtree"
	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	// sorterMemory is the budget of the sorter's disk. Most of it is meant for cached entries, which a sorter lacks.
	sorterMemory = 256 << 20
	// sorterBuffer is the size of the largest key group that is read at once.
	sorterBuffer = 4 << 20
)

// groupSorter is a snapshot.Loader that sorts the keyed state of an operator into another number of key groups.
//
// The values of its rows, in order, are the bytes of the new sections. The key of a row is the section, the hash of
// the entry's key, and a serial number. Keys with one hash come from one old key group and arrive in order, so the
// number sorts them too. An entry takes one row, or a row for its head and one for each piece of its collection.
type groupSorter struct {
	ctx    context.Context
	op     *snapshot.Operator
	groups int
	rows   ordered.Store
	serial uint64
	sizes  map[sectionID]sectionSize
	open   openEntry
	// rowKey and row are buffers.
	rowKey, row []byte
}

// sectionID is a new key group and an index of the operator's states.
type sectionID struct{ group, state int }

type sectionSize struct{ entries, bytes int }

// openEntry is the last entry, of which further pieces may follow.
type openEntry struct {
	section sectionID
	hash    uint32
	// serial is reserved for the entry's first row.
	serial uint64
	// first is the value or its first piece.
	key, first []byte
	// pieces is 0 if there is no entry. elements and bytes are sums over the pieces after the first.
	pieces, elements, bytes int
}

// withSorter calls use with an empty sorter for the stored operator op, and then deletes the sorter's files.
func withSorter(ctx context.Context, op *snapshot.Operator, groups int, use func(*groupSorter) error) (err error) {
	dir, err := os.MkdirTemp("", "weir-regroup-")
	if err != nil {
		return sortError(err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	disk, err := ondisk.Open(ondisk.Options{Dir: dir, Memory: sorterMemory, Stores: 1, Logger: slog.Default()})
	if err != nil {
		return sortError(err)
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	err = withPool(func(pool *memory.Pool) error {
		rows := disk.Ordered(op.ID, memtree.New(pool, op.ID))
		defer rows.Close()
		return use(&groupSorter{ctx: ctx, op: op, groups: groups, rows: rows, sizes: map[sectionID]sectionSize{}})
	})
	if errors.Is(err, heap.ErrTier) {
		return sortError(err)
	}
	return err
}

func sortError(cause error) error {
	return fmt.Errorf("sort the state in %s (TMPDIR selects another directory): %w", os.TempDir(), cause)
}

func (*groupSorter) BufferBytes() int                 { return sorterBuffer }
func (*groupSorter) BeginGroup(int, int, int64) error { return nil }
func (*groupSorter) NoteBase(int, int, int64)         {}
func (s *groupSorter) EndGroup() error                { return s.endEntry() }

func (s *groupSorter) TakesPieces(state string) bool {
	kind := s.op.StateNamed(state).Kind
	return kind == List || kind == Map
}

// RestoreSection refuses raw state, which has no keys to sort by. An operator that lists any is not sorted.
func (*groupSorter) RestoreSection(_ int, st snapshot.State, _ int, _ []byte) error {
	return malformed("state %q differs from its description in %s", st.Name, snapshot.MetadataName)
}

func (s *groupSorter) RestoreValue(st *snapshot.State, key, value []byte) error {
	e := &s.open
	if e.pieces == 0 || s.op.States[e.section.state].Name != st.Name || !bytes.Equal(e.key, key) {
		return s.beginEntry(st, key, value)
	}
	count, elements := snapshot.OpenPiece(value)
	e.pieces++
	e.elements += count
	e.bytes += len(elements)
	s.serial++
	return s.put(s.serial, elements)
}

func (s *groupSorter) beginEntry(st *snapshot.State, key, value []byte) error {
	if err := s.endEntry(); err != nil {
		return err
	}
	index := slices.IndexFunc(s.op.States, func(listed snapshot.State) bool {
		listed.ItemSize = st.ItemSize // Sections do not store it.
		return listed == *st
	})
	if index < 0 {
		return malformed("state %q differs from its description in %s", st.Name, snapshot.MetadataName)
	}
	hash := keygroup.HashEncoded(key)
	s.serial++
	s.open = openEntry{
		section: sectionID{keygroup.Group(hash, s.groups), index}, hash: hash, serial: s.serial,
		key: append(s.open.key[:0], key...), first: append(s.open.first[:0], value...), pieces: 1,
	}
	return nil
}

// endEntry stores the first row of the open entry, if there is one. Only now is the length of its value known.
func (s *groupSorter) endEntry() error {
	e := &s.open
	if e.pieces == 0 {
		return nil
	}
	s.row = snapshot.AppendItem(s.row[:0], s.op.KeyFormat.Size, e.key)
	if e.pieces == 1 {
		s.row = snapshot.AppendItem(s.row, s.op.States[e.section.state].Format.Size, e.first)
	} else {
		count, elements := snapshot.OpenPiece(e.first)
		head := append(binary.AppendUvarint(nil, uint64(count+e.elements)), elements...)
		s.row = append(binary.AppendUvarint(s.row, uint64(len(head)+e.bytes)), head...)
	}
	size := s.sizes[e.section]
	s.sizes[e.section] = sectionSize{size.entries + 1, size.bytes + len(s.row) + e.bytes}
	e.pieces = 0
	return s.put(e.serial, s.row)
}

// put stores a row of the open entry.
func (s *groupSorter) put(serial uint64, row []byte) error {
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	s.rowKey = s.appendPrefix(s.rowKey[:0], s.open.section)
	s.rowKey = binary.BigEndian.AppendUint32(s.rowKey, s.open.hash)
	s.rowKey = binary.BigEndian.AppendUint64(s.rowKey, serial)
	return s.rows.Put(s.rowKey, row)
}

// appendPrefix appends the bytes that begin the keys of a section's rows. From 128 key groups to a multiple of 128, the
// first two bytes are the old key group. The rows then arrive almost in order, and the disk rarely rewrites them.
func (s *groupSorter) appendPrefix(dst []byte, id sectionID) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(id.group%s.op.MaxParallelism))
	dst = binary.BigEndian.AppendUint16(dst, uint16(id.group))
	return binary.AppendUvarint(dst, uint64(id.state))
}

// write writes a range of the new key groups under the id operator.
func (s *groupSorter) write(fw *snapshot.FileWriter, operator string, groups keygroup.Range) error {
	rows, err := s.rows.Snapshot()
	if err != nil {
		return err
	}
	defer rows.Close()
	out := fw.Operator(operator, *s.op.KeyFormat)
	for g := groups.First; g <= groups.Last; g++ {
		if err := cmp.Or(context.Cause(s.ctx), fw.BeginGroup(g)); err != nil {
			return err
		}
		for i := range s.op.States {
			if err := s.writeSection(out, rows, sectionID{g, i}); err != nil {
				return err
			}
		}
		if err := fw.EndGroup(); err != nil {
			return err
		}
	}
	return nil
}

func (s *groupSorter) writeSection(out *snapshot.OperatorWriter, rows ordered.Snapshot, id sectionID) error {
	size, ok := s.sizes[id]
	if !ok {
		return nil
	}
	var bounds ordered.Bounds
	bounds.Within(s.appendPrefix(nil, id))
	return out.StreamSection(s.op.States[id.state], size.entries, size.bytes, func(to io.Writer) error {
		c, err := rows.Walk(bounds, false)
		if err != nil {
			return err
		}
		for _, row, ok := c.Next(); ok && err == nil; _, row, ok = c.Next() {
			_, err = to.Write(row)
		}
		return cmp.Or(err, c.Close())
	})
}
