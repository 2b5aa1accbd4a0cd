package lsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The overlay of a snapshot holds rows that supersede the rows of its database, and patches to
// them. It is a data file of package snapshot, not an SSTable: it needs no lookups, and the index
// and filter are most of the cost of writing an SSTable.

const (
	// overlayName is the overlay's name among the files of a database.
	overlayName = "OVERLAY"
	// rowsKind is the kind of the overlay's sections.
	rowsKind = "rows"
	// overlaySection is the size at which a new section starts, so that a section fits in the CPU
	// cache.
	overlaySection = 120 << 10
)

// overlayWriter writes an overlay. It creates the file at the first row.
type overlayWriter struct {
	fs   vfs.FS
	path string
	file vfs.File
	w    *snapshot.FileWriter
	// rows buffers count rows of group that are not written yet.
	group, count int
	rows         []byte
	// patched is true if a patch was written.
	patched bool
}

// Put implements heap.Rows.
func (o *overlayWriter) Put(key, row []byte) error {
	g := int(binary.BigEndian.Uint16(key))
	fitsSection := o.w != nil && g == o.group && len(o.rows) < overlaySection
	if !fitsSection {
		if err := o.beginSection(g); err != nil {
			return withRemedy(err)
		}
	}
	o.rows = snapshot.AppendItem(snapshot.AppendItem(o.rows, 0, key), 0, row)
	o.count++
	o.patched = o.patched || heap.IsPatch(row)
	return nil
}

// Delete implements heap.Rows. It writes an empty row as a tombstone; real rows are never empty.
func (o *overlayWriter) Delete(key []byte) error { return o.Put(key, nil) }

func (o *overlayWriter) beginSection(group int) (err error) {
	switch {
	case o.w == nil:
		if o.file, err = o.fs.Create(o.path, vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
		o.w = snapshot.NewFileWriter(o.file, snapshot.None)
	case group == o.group:
		return o.endSection()
	default:
		if err := o.endGroup(); err != nil {
			return err
		}
	}
	o.group = group
	return o.w.BeginGroup(group)
}

func (o *overlayWriter) endSection() error {
	err := o.w.Section("", codec.Format{}, snapshot.State{Kind: rowsKind}, o.count, o.rows)
	o.rows = o.rows[:0]
	o.count = 0
	return err
}

func (o *overlayWriter) endGroup() error {
	if err := o.endSection(); err != nil {
		return err
	}
	return o.w.EndGroup()
}

// close finishes the file, which must exist.
func (o *overlayWriter) close() (heap.TierFile, error) {
	_ = o.endGroup() // Close returns the same error
	size, crc, err := o.w.Close()
	o.w = nil
	return heap.TierFile{Name: overlayName, Size: size, CRC: crc}, withRemedy(errors.Join(err, o.file.Close()))
}

// overlay reads the overlay of a stored database. Without a file it has no rows.
type overlay struct {
	ctx    context.Context
	stored *Stored
	file   *snapshot.FileReader
	groups []int
}

// overlayRow is a row of an overlay. An empty row is a tombstone.
type overlayRow struct{ key, row []byte }

func openStoredOverlay(ctx context.Context, s *Stored) (*overlay, error) {
	if s.Overlay == nil {
		return &overlay{}, nil
	}
	f, err := snapshot.OpenFile(ctx, s.Blobs, s.name(s.Overlay), s.Overlay.File)
	if err != nil {
		return nil, err
	}
	return &overlay{ctx, s, f, f.Groups()}, nil
}

// rows reads the rows of a key group, in order.
func (o *overlay) rows(group int) (rows []overlayRow, err error) {
	if _, ok := slices.BinarySearch(o.groups, group); !ok {
		return nil, nil
	}
	sections, err := o.file.ReadGroup(o.ctx, group)
	if err != nil {
		return nil, err
	}
	for {
		_, data, err := sections.Next()
		if errors.Is(err, io.EOF) {
			return rows, nil
		}
		if err == nil {
			rows, err = parseOverlayRows(rows, group, data)
		}
		if err != nil {
			return nil, o.stored.wrap(o.stored.Overlay, fmt.Errorf("key group %d: %w", group, err))
		}
	}
}

// parseOverlayRows validates the rows of a section and appends them to rows.
func parseOverlayRows(rows []overlayRow, group int, data []byte) (_ []overlayRow, err error) {
	prefix := groupKey(group)
	for len(data) > 0 {
		var r overlayRow
		if r.key, data, err = snapshot.Item(data, 0); err == nil {
			r.row, data, err = snapshot.Item(data, 0)
		}
		switch n := len(rows); {
		case err != nil:
			return nil, fmt.Errorf("%w: %w", snapshot.ErrMalformed, err)
		case len(r.key) < heap.MinRowKey || !bytes.HasPrefix(r.key, prefix):
			return nil, fmt.Errorf("%w: the key of row %d is not in this key group", snapshot.ErrMalformed, n)
		case n > 0 && bytes.Compare(rows[n-1].key, r.key) >= 0:
			return nil, fmt.Errorf("%w: row %d occurs twice or is out of order", snapshot.ErrMalformed, n)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// merger merges the sorted rows of a database with those of its overlay. For equal keys the overlay
// wins, unless it holds a patch, which is appended to the row.
type merger struct {
	over []overlayRow
	to   func(key, row []byte) error
}

// add takes the next row of the database.
func (m *merger) add(key, row []byte) error {
	for len(m.over) > 0 {
		order := bytes.Compare(m.over[0].key, key)
		if order > 0 {
			break
		}
		if order == 0 && heap.IsPatch(m.over[0].row) {
			m.over[0].row = slices.Concat(row, m.over[0].row)
		}
		// With equal keys, the overlay's row has taken the place of the database's row.
		if err := m.next(); err != nil || order == 0 {
			return err
		}
	}
	return m.to(key, row)
}

// end emits the overlay's remaining rows after the database's last row.
func (m *merger) end() (err error) {
	for len(m.over) > 0 && err == nil {
		err = m.next()
	}
	return err
}

func (m *merger) next() error {
	r := m.over[0]
	m.over = m.over[1:]
	if len(r.row) == 0 { // It is a tombstone.
		return nil
	}
	if heap.IsPatch(r.row) { // add has turned each patch that has a row into a whole row.
		return fmt.Errorf("%w: the overlay has a patch for a key without a row", snapshot.ErrMalformed)
	}
	return m.to(r.key, r.row)
}
