package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

// groupMerger streams a key group of a chain in key order, with one scanner per section. It gives the
// state that Chain.ReadOperator gives.
type groupMerger struct {
	group int
	op    *Operator
	to    Loader
	// files are ordered newest first. raw holds the raw state of the newest file.
	files []mergedFile
	raw   []*entryScanner
	// keys is the highest count of a section, and bytes is the size of all sections.
	keys  int
	bytes int64

	// key is the current key, and open holds its patched maps whose base has not been found yet.
	key    Key
	open   []*openMap
	pieces PieceWriter
}

// mergedFile is the part of one file. whole is true if it supersedes all older files.
type mergedFile struct {
	sections []*entryScanner
	whole    bool
}

// openMap holds the patches of a map, newest first. file is the index of the file with the oldest.
type openMap struct {
	state   State
	patches [][]byte
	file    int
}

func (m *groupMerger) isComplete() bool { return len(m.files) > 0 && m.files[len(m.files)-1].whole }

// addFile finds the sections of the next older file.
func (m *groupMerger) addFile(ctx context.Context, f *FileReader) error {
	s, file := f.Scan(ctx, m.group, m.op.ID), mergedFile{whole: !f.isDelta}
	defer s.Close()
	s.maxAhead = m.to.BufferBytes() / 4
	for {
		h, size, err := s.NextSized()
		if errors.Is(err, io.EOF) {
			m.files = append(m.files, file)
			return nil
		}
		if err != nil {
			return err
		}
		m.keys, m.bytes = max(m.keys, min(h.Count, size)), m.bytes+int64(size)
		listed := m.op.StateNamed(h.State.Name)
		if listed != nil {
			h.State.ItemSize = listed.ItemSize
		}
		switch kind := h.State.Kind; {
		case kind == AllKeys:
			file.whole = true
		case kind != ChangedKeys && listed == nil:
		case kind != RawKind:
			file.sections = append(file.sections, &entryScanner{Scanner: s.fork(), head: h})
		case len(m.files) == 0:
			m.raw = append(m.raw, &entryScanner{Scanner: s.fork(), head: h})
		}
	}
}

func (m *groupMerger) sections() (all []*entryScanner) {
	for _, f := range m.files {
		all = append(all, f.sections...)
	}
	return all
}

func (m *groupMerger) close() {
	for _, s := range append(m.sections(), m.raw...) {
		s.Close()
	}
}

func (m *groupMerger) run() error {
	for _, s := range m.raw {
		data, err := s.take(s.left)
		if err == nil {
			err = m.to.RestoreSection(m.group, s.head.State, s.head.Count, data)
		}
		if err != nil {
			return err
		}
	}
	all, err := m.sections(), m.to.BeginGroup(m.group, m.keys, m.bytes)
	for _, s := range all {
		err = cmp.Or(err, s.nextKey())
	}
	// Most keys are only in the base. They must not cost a comparison for each of a hundred deltas.
	base := len(m.files) - 1
	deltas := all[:len(all)-len(m.files[base].sections)]
	for changed := leastOf(deltas); err == nil; {
		switch next := leastOf(m.files[base].sections); {
		case next != nil && (changed == nil || next.key.Compare(changed.key) < 0):
			err = m.mergeKey(next.key, m.files[base:])
		case changed != nil:
			err = m.mergeKey(changed.key, m.files)
			changed = leastOf(deltas)
		default:
			return m.to.EndGroup()
		}
	}
	return err
}

// leastOf returns the scanner with the least key, or nil if all are done.
func leastOf(scanners []*entryScanner) (least *entryScanner) {
	for _, s := range scanners {
		if !s.done && (least == nil || s.key.Compare(least.key) < 0) {
			least = s
		}
	}
	return least
}

// mergeKey consumes the entries of a key in files, which are all files that may have it.
func (m *groupMerger) mergeKey(key Key, files []mergedFile) error {
	m.key = Key{key.Hash, append(m.key.Encoded[:0], key.Encoded...)}
	superseded := false
	for i, f := range files {
		changed := f.whole
		for _, s := range f.sections {
			if s.done || s.key.Compare(m.key) != 0 {
				continue
			}
			changed = true
			err := m.mergeValue(s, i, superseded)
			if err == nil {
				err = s.nextKey()
			}
			if err != nil {
				return fmt.Errorf("state %q: %w", s.head.State.Name, err)
			}
		}
		for j := len(m.open) - 1; j >= 0 && changed; j-- {
			if m.open[j].file == i && !f.whole {
				continue
			}
			// A file omits a map whose entries have all expired.
			if !m.open[j].state.TTL {
				return malformed("state %q: a patch belongs to a key that has no map", m.open[j].state.Name)
			}
			if err := m.finishMap(j, nil); err != nil {
				return err
			}
		}
		superseded = superseded || changed
	}
	return nil
}

// mergeValue consumes the value at which s stands. superseded is true if a newer file has changed the key.
func (m *groupMerger) mergeValue(s *entryScanner, file int, superseded bool) error {
	st := &s.head.State
	open := slices.IndexFunc(m.open, func(o *openMap) bool { return o.state.Name == st.Name })
	switch {
	case st.Kind == ChangedKeys || superseded && open < 0:
		return s.skipValue()
	case st.Kind == MapPatchKind:
		if open < 0 {
			open, m.open = len(m.open), append(m.open, &openMap{state: *st})
			m.open[open].state.Kind = mapKind
		}
		patch, err := s.take(s.valueBytes)
		m.open[open].patches, m.open[open].file = append(m.open[open].patches, bytes.Clone(patch)), file
		return err
	case open >= 0:
		return m.finishMap(open, s)
	case s.valueBytes > min(LargeValue, m.to.BufferBytes()) && m.to.TakesPieces(st.Name):
		m.beginPieces(st)
		err := s.elements(func(e Element) error { return m.addElement(e.Encoded) })
		return cmp.Or(err, m.pieces.Flush())
	}
	value, err := s.take(s.valueBytes)
	if err != nil {
		return err
	}
	return m.to.RestoreValue(st, m.key.Encoded, value)
}

func (m *groupMerger) beginPieces(st *State) {
	m.pieces.Reset(func(piece []byte) error { return m.to.RestoreValue(st, m.key.Encoded, piece) })
}

// addElement adds an element to the pieces, unless it is nil.
func (m *groupMerger) addElement(e []byte) error {
	if e != nil {
		m.pieces.Buf = append(m.pieces.Buf, e...)
		m.pieces.Added(1)
	}
	return m.pieces.Err()
}

// finishMap applies the patches of an open map to the value at which base stands. base may be nil.
func (m *groupMerger) finishMap(i int, base *entryScanner) (err error) {
	o := m.open[i]
	m.open = slices.Delete(m.open, i, i+1)
	if base != nil && base.head.State != o.state {
		return malformed("a patch and its map have different formats")
	}
	patches := NewMapPatches(o.state.Key.Size, o.state.TTL)
	for _, patch := range slices.Backward(o.patches) {
		err = cmp.Or(err, patches.Add(patch))
	}
	m.beginPieces(&o.state)
	if base != nil && err == nil {
		err = base.elements(func(e Element) error { return m.addElement(patches.replace(e.Key, e.Encoded)) })
	}
	for _, c := range patches.changes {
		if !c.placed && err == nil {
			err = m.addElement(c.entry)
		}
	}
	return cmp.Or(err, m.pieces.Flush())
}
