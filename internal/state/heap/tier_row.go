package heap

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// A row is the state of one key as the tier stores it. It starts with the presence bits as a
// uvarint. Each present field follows in its snapshot encoding, preceded by a 4-byte length if its
// size varies. A timer field is followed by the 8-byte time of its reference. Native snapshots
// contain rows, so this format is versioned: see lsm.SupportsFormat. Patches may follow a row
// (tier_patch.go).

// A row key is the key group (2 bytes), the hash (4 bytes), both big-endian, and the encoded key.

const (
	groupBytes  = 2
	prefixBytes = groupBytes + 4
	// MinRowKey is the length in bytes of the shortest row key.
	MinRowKey = prefixBytes
)

// appendPrefix appends the common prefix of all row keys with this hash.
func appendPrefix(dst []byte, group int, hash uint32) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(group))
	return binary.BigEndian.AppendUint32(dst, hash)
}

// appendRowKey appends the row key of an entry.
func (c *Cache) appendRowKey(dst []byte, group int, p entry.Ptr, v memory.View) []byte {
	return append(appendPrefix(dst, group, *entry.Hash(p)), c.store.encodedKey(p, v)...)
}

// appendRow appends the row of a non-empty entry.
func (c *Cache) appendRow(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	return c.appendFields(dst, p, v, 0, 0)
}

// appendFields is appendRow, except that the fields with a bit in patched hold their changes since
// a snapshot.
func (c *Cache) appendFields(dst []byte, p entry.Ptr, v memory.View, patched, since uint32) ([]byte, error) {
	present := *entry.Bits(p) & entry.Present
	dst = binary.AppendUvarint(dst, uint64(present))
	for _, f := range c.store.fields {
		if present&f.Bit == 0 {
			continue
		}
		// A copy of a value that is too large could exhaust the memory before the value is refused.
		if f.Stored != nil {
			if err := checkRowValue(len(f.Stored(p, v))); err != nil {
				return nil, fmt.Errorf("state %q: %w", f.Name, err)
			}
		}
		start := len(dst)
		if f.Format.Size == 0 {
			dst = append(dst, 0, 0, 0, 0)
		}
		var err error
		if patched&f.Bit != 0 {
			dst = f.Patcher.AppendPatch(dst, p, v, since)
		} else if dst, err = f.Append(dst, p, v); err != nil {
			return nil, fmt.Errorf("state %q: %w", f.Name, err)
		}
		if f.Format.Size == 0 {
			if err := checkRowValue(len(dst) - start - 4); err != nil {
				return nil, fmt.Errorf("state %q: %w", f.Name, err)
			}
			binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
		} else if err := checkSize(f, len(dst)-start); err != nil {
			return nil, fmt.Errorf("state %q: %w", f.Name, err)
		}
		if size := int64(len(dst)); size > entry.MaxRowBytes {
			return nil, memory.TooLarge(fmt.Sprintf("state %q, with the earlier states of its key,", f.Name),
				size, entry.MaxRowBytes, entry.RowRemedy)
		}
		if _, ok := domainOf(f.Kind); ok {
			dst = binary.LittleEndian.AppendUint64(dst, uint64((*timers)(f.At(p)).ref))
		}
	}
	return dst, nil
}

// maxRowValue is the size in bytes of the largest value in a row.
const maxRowValue = 1 << 30

// checkRowValue returns an error if a value is too large for a row. Only the job's author can split
// such a value.
func checkRowValue(size int) error {
	if size <= maxRowValue {
		return nil
	}
	return fmt.Errorf("a value of one key takes %d bytes; the lsm backend stores at most %d per state and key: %s",
		size, maxRowValue, entry.RowRemedy)
}

var errRow = errors.New("malformed row")

// rowParser splits a row into the values of its fields.
type rowParser struct {
	rest []byte
	// left holds the presence bits of the fields that are not parsed yet.
	left uint32
	// base is the size of the row without its patches.
	base int
}

// open starts parsing a row, with its patches applied.
func (r *rowParser) open(fields []*entry.Field, row []byte) (err error) {
	r.base = len(row)
	// A smaller row has no patches, and is parsed only once.
	if len(row) > minPatchedRow {
		if row, r.base, err = foldRow(fields, row); err != nil {
			return err
		}
	}
	if err = r.start(row); err == nil && r.left == 0 && len(r.rest) > 0 {
		return errRow // a patch without a row
	}
	return err
}

// start reads the presence bits at the start of row.
func (r *rowParser) start(row []byte) error {
	present, n := binary.Uvarint(row)
	if n <= 0 || present > uint64(entry.Present) {
		return errRow
	}
	r.rest, r.left = row[n:], uint32(present)
	return nil
}

// next returns the next value, which belongs to fields[i]. For a timer field, ref is the time of
// its reference. Call next only while left is not 0.
func (r *rowParser) next(fields []*entry.Field) (i int, value []byte, ref int64, err error) {
	if i, value, ref, err = r.cutNext(fields); err != nil || r.left != 0 {
		return i, value, ref, err
	}
	if len(r.rest) > 0 {
		return 0, nil, 0, errRow
	}
	r.rest = nil // Even an empty rest would keep the tier's memory alive: a memtable of 4 MB for each idle store.
	return i, value, ref, nil
}

// cutNext is like next, but allows bytes after the last value.
func (r *rowParser) cutNext(fields []*entry.Field) (i int, value []byte, ref int64, err error) {
	if i = bits.TrailingZeros32(r.left); i >= len(fields) {
		return 0, nil, 0, errRow
	}
	r.left &= r.left - 1
	if value, ref, err = r.cut(fields[i]); err != nil {
		return 0, nil, 0, fmt.Errorf("state %q: %w", fields[i].Name, err)
	}
	return i, value, ref, nil
}

// cut consumes the value of the field f.
func (r *rowParser) cut(f *entry.Field) (value []byte, ref int64, err error) {
	n := f.Format.Size
	if n == 0 {
		if len(r.rest) < 4 {
			return nil, 0, errRow
		}
		n, r.rest = int(binary.LittleEndian.Uint32(r.rest)), r.rest[4:]
	}
	if n > len(r.rest) {
		return nil, 0, errRow
	}
	value, r.rest = r.rest[:n:n], r.rest[n:]
	if _, ok := domainOf(f.Kind); ok {
		if len(r.rest) < 8 {
			return nil, 0, errRow
		}
		ref, r.rest = int64(binary.LittleEndian.Uint64(r.rest)), r.rest[8:]
	}
	return value, ref, nil
}

// loadRow fills an empty entry from a row.
func (c *Cache) loadRow(p entry.Ptr, row []byte) error {
	r := &c.rows
	if err := r.open(c.store.fields, row); err != nil {
		return err
	}
	for r.left != 0 {
		i, value, ref, err := r.next(c.store.fields)
		if err != nil {
			return err
		}
		f := c.store.fields[i]
		if err := f.Load(value, f.TTL, p, c.store.arena, c.store.cur.Now); err != nil {
			return fmt.Errorf("state %q: %w", f.Name, err)
		}
		if _, ok := domainOf(f.Kind); ok {
			t := (*timers)(f.At(p))
			// The wheel has kept the reference while the key was on disk.
			t.ref = ref
			t.indexed = 1
		}
	}
	c.store.metaOf(p).seq |= inTierBit
	if c.store.cur.LargeMaps {
		c.noteLoaded(p, r.base, len(row))
	}
	c.noteRow(len(row))
	// Most rows are too small to be heavy or to spill, and skip both checks.
	if len(row) > minSpilledWhole {
		c.heavy.noteLoaded(p, len(row))
		c.spillEntry(p, c.cachedLimit)
	}
	if c.store.timed && *entry.Bits(p)&entry.Displaced != 0 {
		// The row's reference leads to the primary home, where the entry is not.
		c.store.reindex(p)
	}
	return nil
}
