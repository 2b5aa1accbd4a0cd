package spill

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// Table holds rows in the order of their keys. Its reads see its uncommitted writes. It keeps no argument,
// and the bytes that it returns are valid until its next call. The stage owns it.
type Table interface {
	// Get returns nil if there is no row.
	Get(key []byte) ([]byte, error)
	// Scan calls fn with the rows in [from, to) until fn returns false. fn must not use the table.
	Scan(from, to []byte, fn func(key, value []byte) bool) error
	// Last returns the last key in [from, to), or nil.
	Last(from, to []byte) ([]byte, error)
	// Sample returns a random key in [from, to), or nil if there is no row. The chance that it is in a part of the range
	// is roughly that part's share of the bytes.
	Sample(from, to []byte) ([]byte, error)
	Put(key, value []byte) error
	// Delete deletes a row whose value has size bytes.
	Delete(key []byte, size int) error
	DeleteRange(from, to []byte) error
	// Uncommitted returns the size in bytes of the writes since the last Commit.
	Uncommitted() int
	// IsCollecting reports whether the table has room for more writes, and commits them faster together.
	IsCollecting() bool
	Commit() error
	// Idle releases the files and the memory that reads hold on to.
	Idle() error
}

// Host is the cache that a Store belongs to.
type Host interface {
	// Grown implements entry.Field.Grown.
	Grown(f *entry.Field, p entry.Ptr)
	// Wrote is called after each write to the table.
	Wrote()
	// Check fails the task unless err is nil.
	Check(err error)
	// AppendOwner appends bytes with which WithOwner finds the entry p.
	AppendOwner(dst []byte, p entry.Ptr) []byte
	// WithOwner loads an entry and calls fn while the entry is writable.
	WithOwner(owner []byte, fn func(p entry.Ptr))
}

// Options configures a Store. All fields are required.
type Options struct {
	Table          Table
	Host           Host
	Arena          *memory.Arena
	Groups         keygroup.Range
	MaxParallelism int
}

// Store holds the spilled collections of one operator in one subtask.
type Store struct {
	Options
	// Heads is the field that the host must add to the entries.
	Heads       *entry.Field
	collections []*collection
	lastID      uint64
	floors      map[name]*floor
	// added counts the elements with a TTL that were spilled.
	added int
	// key, end, value and pruned are scratch buffers.
	key, end, value, pruned []byte
}

// IsPossible reports whether fields include a collection, and leave a presence bit for the heads.
func IsPossible(fields []*entry.Field) bool {
	isCollection := func(f *entry.Field) bool { return f.Collection != nil }
	return len(fields) < entry.MaxFields && slices.ContainsFunc(fields, isCollection)
}

// New returns a store for the collections among fields, and sets their Spill. IsPossible must be true. The entries
// must have the fields in all, which has Heads at the index heads. The caller must set Options.
func New(fields []*entry.Field, heads int) (s *Store, all []*entry.Field) {
	s = &Store{floors: map[name]*floor{}}
	s.Heads = s.newHeadsField()
	all = slices.Insert(slices.Clone(fields), heads, s.Heads)
	for i, f := range all {
		if f.Collection != nil {
			c := &collection{store: s, field: f, state: f.State(), index: i, slot: len(s.collections)}
			f.Spill, s.collections = c, append(s.collections, c)
		}
	}
	return s, all
}

// Reopen prepares the store for a table that already has rows.
func (s *Store) Reopen() error {
	for g := s.Groups.First; g <= s.Groups.Last; g++ {
		switch key, err := s.Table.Last(GroupKey(g), GroupKey(g+1)); {
		case err != nil:
			return err
		case len(key) >= prefixBytes:
			s.lastID = max(s.lastID, binary.BigEndian.Uint64(key[groupBytes:]))
		}
	}
	return nil
}

// Used reports whether any collection may have spilled. s may be nil.
func (s *Store) Used() bool { return s != nil && s.lastID != 0 }

// The key of a row is marker, the key group (2 bytes), the id of the collection (8 bytes), both big-endian,
// and the position. The value is Seq as a uvarint, which is never 0, and the piece.
const (
	// marker sorts after the first byte of every key group.
	marker      = 0x81
	groupBytes  = 3
	prefixBytes = groupBytes + 8
)

// GroupKey returns the key just before the rows of a key group. The rows of entries precede GroupKey(0).
func GroupKey(group int) []byte { return []byte{marker, byte(group >> 8), byte(group)} }

// rowKey builds the key of a row in buf.
func rowKey(buf []byte, group int, id uint64, position []byte) []byte {
	buf = append(buf[:0], marker, byte(group>>8), byte(group))
	return append(binary.BigEndian.AppendUint64(buf, id), position...)
}

var errRow = errors.New("malformed row of a collection")

func parseRow(key, value []byte) (entry.Row, error) {
	seq, n := binary.Uvarint(value)
	if n <= 0 || n == len(value) {
		return entry.Row{}, errRow
	}
	return entry.Row{Position: key[prefixBytes:], Seq: seq, Piece: value[n:]}, nil
}

func (s *Store) groupOf(p entry.Ptr) int {
	return keygroup.Group(*entry.Hash(p), s.MaxParallelism)
}

// put writes a row.
func (s *Store) put(group int, id uint64, r entry.Row) {
	s.key = rowKey(s.key, group, id, r.Position)
	s.value = append(binary.AppendUvarint(s.value[:0], r.Seq), r.Piece...)
	s.wrote(s.Table.Put(s.key, s.value))
}

// remove deletes a row.
func (s *Store) remove(group int, id uint64, r entry.Row) {
	s.key, s.value = rowKey(s.key, group, id, r.Position), binary.AppendUvarint(s.value[:0], r.Seq)
	s.wrote(s.Table.Delete(s.key, len(s.value)+len(r.Piece)))
}

func (s *Store) wrote(err error) {
	s.Host.Check(err)
	s.Host.Wrote()
}

// scan calls fn with a range of the rows of a collection until fn returns false. fn must not use the table.
func (s *Store) scan(group int, id uint64, from, to []byte, fn func(entry.Row) bool) {
	s.key, s.end = rowKey(s.key, group, id, from), rowKey(s.end, group, id, to)
	if to == nil {
		s.end = rowKey(s.end, group, id+1, nil)
	} else if string(to) <= string(from) {
		return
	}
	s.Host.Check(s.Table.Scan(s.key, s.end, func(key, value []byte) bool {
		r, err := parseRow(key, value)
		s.Host.Check(err)
		return fn(r)
	}))
}
