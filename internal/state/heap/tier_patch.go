package heap

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"sync"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// If a key has a large map, its changes are appended to its row as a patch. A patch consists of
// patchMarker, the bits of the patched fields as a uvarint, and a row in which each of these fields
// holds a patch of its map (snapshot.MapPatches) instead of the map. All other fields are complete.
// A patch is valid for every version of the row from its starting snapshot on, so a write whose
// outcome is unknown may be repeated.

const (
	// patchMarker is the first byte of a patch. No row starts with it, because a row has a field.
	patchMarker = 0
	// minPatchedRow is the size in bytes of the smallest row that patches may follow.
	minPatchedRow = 1 << 10
	// A row is written whole when its patches would exceed 1/patchShare of its size.
	patchShare = 2
	// A row gets no patches if its other fields take more than 1/restShare of it.
	restShare = 4
	// Each file that is added to the tier causes about 1/overlayShare of the row to be compacted.
	// So the patch of a hot entry stays in the overlay until it has cost as many bytes there.
	overlayShare = 8
	// A hot entry that must be written whole goes to the tier, so that patches can follow, if its
	// last interval has changed at most 1/quietShare of it.
	quietShare = 16
)

// IsPatch reports whether the argument of Rows.Put is a patch instead of a row.
func IsPatch(row []byte) bool { return len(row) > 0 && row[0] == patchMarker }

// largeRow describes a row in the tier that may get patches. The zero value stands for any other
// row.
type largeRow struct {
	// The row is at least as new as the snapshot since.
	since uint32
	// base and patches are the sizes of the row and of its patches. overlaid is the total size of
	// the patches that were written to overlays since.
	base, patches, overlaid int
}

// largeRows holds the largeRow of cached entries, by row key. A flush and the stage may use it at
// the same time, but not for the same key: an entry that is being flushed is not evicted.
//
// A largeRow may outlive its row if the entry is written while it has no large map. That is
// harmless: the log of a map that becomes large later does not reach back to largeRow.since.
type largeRows struct {
	mu   sync.Mutex
	rows map[string]largeRow
}

func (l *largeRows) get(key []byte) largeRow {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rows[string(key)]
}

func (l *largeRows) set(key []byte, r largeRow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.base == 0 {
		delete(l.rows, string(key))
		return
	}
	if l.rows == nil {
		l.rows = map[string]largeRow{}
	}
	l.rows[string(key)] = r
}

// writtenRow is the state of a row once the flush that wrote it has succeeded.
type writtenRow struct {
	key []byte
	row largeRow
}

// hasLargeMap reports whether an entry has a large map.
func (c *Cache) hasLargeMap(p entry.Ptr, v memory.View) bool {
	// Only a large map counts its changes, so any snapshot number serves to ask for its total.
	const never = 1<<32 - 1
	for _, f := range c.store.maps {
		if _, total := f.Changes(p, v, never); total > 0 {
			return true
		}
	}
	return false
}

// noteLoaded remembers the row from which an entry was just loaded, if patches may follow it.
func (c *Cache) noteLoaded(p entry.Ptr, base, size int) {
	if v := c.store.arena.View(); base >= minPatchedRow && c.hasLargeMap(p, v) {
		key := c.appendRowKey(nil, keygroup.Group(*entry.Hash(p), c.store.max), p, v)
		c.large.set(key, largeRow{since: c.store.seq, base: base, patches: size - base})
	}
}

// appendPatch appends the patch that brings the row r up to date. It appends nothing if the entry
// must be written whole.
func (c *Cache) appendPatch(dst []byte, p entry.Ptr, v memory.View, r largeRow) ([]byte, error) {
	if r.base == 0 {
		return dst, nil
	}
	var patched uint32
	for _, f := range c.store.maps {
		if f.CanPatch(p, v, r.since) {
			patched |= f.Bit
		}
	}
	if patched == 0 {
		return dst, nil
	}
	start := len(dst)
	dst = binary.AppendUvarint(append(dst, patchMarker), uint64(patched))
	dst, err := c.appendFields(dst, p, v, patched, r.since)
	if err != nil {
		return nil, err
	}
	patches := r.patches + len(dst) - start
	// Every read of the row applies all its patches, and the result must still be a valid row.
	if patches > r.base/patchShare || r.base+patches > maxRowValue {
		return dst[:start], nil
	}
	return dst, nil
}

// writeLarge writes the entry e, which has a large map, during a flush. The entry goes to tier or,
// if that is cheaper, to overlay, which may be nil.
func (f *Frozen) writeLarge(key []byte, e entry.Ptr, tier, overlay Rows) (err error) {
	c, s := f.core, f.scratch
	r := c.cache.large.get(key)
	to := tier
	if s.value, err = c.cache.appendPatch(s.value[:0], e, f.view, r); err != nil {
		return err
	}
	switch n := len(s.value); {
	case n > 0 && overlay != nil && r.overlaid+n <= r.base/overlayShare:
		// The tier's row stays as it is, so the next patch repeats these changes.
		r.overlaid += n
		to = overlay
	case n > 0:
		r = largeRow{since: f.seq, base: r.base, patches: r.patches + n}
	default:
		// No patch is possible, so the entry is written whole.
		if s.value, err = c.cache.appendRow(s.value, e, f.view); err != nil {
			return err
		}
		n = len(s.value)
		r = largeRow{}
		if overlay != nil && f.patchSize(e, s.value, f.seq-1) > n/quietShare {
			// The map changes so much that the tier's row would soon be replaced again.
			to = overlay
		} else if n >= minPatchedRow && f.patchSize(e, s.value, f.seq) <= n/restShare {
			// The map has no changes since this very snapshot, so that size is what every patch would repeat.
			r = largeRow{since: f.seq, base: n}
		}
	}
	f.flush.written = append(f.flush.written, writtenRow{append([]byte(nil), key...), r})
	if err := to.Put(key, s.value); err != nil {
		return c.cache.tierError(err)
	}
	return nil
}

// patchSize estimates the size of a patch with the changes of e since a snapshot. row is the row of
// e.
func (f *Frozen) patchSize(e entry.Ptr, row []byte, since uint32) int {
	var r rowParser
	size, err := len(row), r.start(row)
	for err == nil && r.left != 0 {
		var i int
		var value []byte
		i, value, _, err = r.cutNext(f.core.fields)
		if changed, total := f.core.fields[i].Changes(e, f.view, since); total > 0 {
			size -= int(int64(len(value)) * int64(total-changed) / int64(total))
		}
	}
	return size
}

// foldedField is a field of a row while its patches are read.
type foldedField struct {
	value   []byte
	ref     int64
	patches *snapshot.MapPatches
}

// foldRow applies the patches that follow a row. It returns the resulting row, and the size of the
// original row without its patches.
func foldRow(fields []*entry.Field, row []byte) (folded []byte, base int, err error) {
	var r rowParser
	var values [entry.MaxFields]foldedField
	var present, patched uint32
	for rest := row; ; {
		if err := r.start(rest); err != nil {
			return nil, 0, err
		}
		// A patched field must be present both before the patch and in it.
		patchesAbsentField := patched&^(present&r.left) != 0
		if r.left == 0 || patchesAbsentField {
			return nil, 0, errRow
		}
		for present = r.left; r.left != 0; {
			i, value, ref, err := r.cutNext(fields)
			if err != nil {
				return nil, 0, err
			}
			if patched&(1<<i) == 0 {
				values[i] = foldedField{value: value, ref: ref}
			} else if err := values[i].add(fields[i], value); err != nil {
				return nil, 0, fmt.Errorf("state %q: %w", fields[i].Name, err)
			}
		}
		if base == 0 {
			base = len(row) - len(r.rest)
		}
		if len(r.rest) == 0 {
			break
		}
		mask, n := binary.Uvarint(r.rest[1:])
		if !IsPatch(r.rest) || n <= 0 || mask > uint64(entry.Present) {
			return nil, 0, errRow
		}
		patched, rest = uint32(mask), r.rest[1+n:]
	}
	if base == len(row) {
		// No patch follows, so the row needs no copy.
		return row, base, nil
	}
	folded = binary.AppendUvarint(make([]byte, 0, len(row)), uint64(present))
	for ; present != 0; present &= present - 1 {
		i := bits.TrailingZeros32(present)
		if folded, err = values[i].appendTo(folded, fields[i]); err != nil {
			return nil, 0, fmt.Errorf("state %q: %w", fields[i].Name, err)
		}
	}
	return folded, base, nil
}

func (v *foldedField) add(f *entry.Field, patch []byte) error {
	if f.Kind != entry.Map || f.Format.Size != 0 {
		return errRow
	}
	if v.patches == nil {
		v.patches = snapshot.NewMapPatches(f.Key.Size, f.TTL)
	}
	return v.patches.Add(patch)
}

// appendTo appends the field, with its patches applied, in the row encoding.
func (v *foldedField) appendTo(dst []byte, f *entry.Field) (_ []byte, err error) {
	value := v.value
	if v.patches != nil {
		if value, err = v.patches.Apply(value); err != nil {
			return nil, err
		}
	}
	if len(value) > maxRowValue {
		return nil, errRow
	}
	if f.Format.Size == 0 {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(value)))
	}
	dst = append(dst, value...)
	if _, ok := domainOf(f.Kind); ok {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(v.ref))
	}
	return dst, nil
}
