package snapshot

import (
	"bytes"
	"cmp"
	"slices"
)

// groupMerger streams the key groups of a chain in key order, with one scanner per section. For each key, it passes
// on the entries of the newest file that changed the key, with patches applied.
//
// For each key group, call begin, addFile until a file is whole, run and end.
type groupMerger struct {
	op     *Operator
	to     Loader
	buffer groupBuffer
	// states holds the results of intern.
	states []*State

	group int
	// bufferBytes is the loader's buffer when the key group began.
	bufferBytes int
	// files and sections are ordered newest first. raw holds the raw state of the newest file.
	files         []mergedFile
	sections, raw []entryScanner
	// isSmall is true if all sections are in the buffer.
	isSmall bool
	size    groupSize
	// out is the loader, or size while the key group is measured.
	out interface {
		RestoreValue(st *State, key, value []byte) error
	}

	// key is the current changed key, and open holds its patched maps whose base has not been found yet.
	key    Key
	open   []openMap
	pieces PieceWriter
}

// openMap holds the patches of a map, newest first. newest is the section of the first, and file is the index of
// the file with the last.
type openMap struct {
	newest  *entryScanner
	patches [][]byte
	file    int
}

// groupSize is what Loader.BeginGroup announces.
type groupSize struct {
	keys  int
	bytes int64
	// last is the key that was counted last.
	last []byte
}

// RestoreValue counts a value.
func (z *groupSize) RestoreValue(_ *State, key, value []byte) error {
	if z.keys == 0 || !bytes.Equal(key, z.last) {
		z.keys++
		z.last = append(z.last[:0], key...)
	}
	z.bytes += int64(len(key) + len(value))
	return nil
}

func (z *groupSize) reset() { *z = groupSize{last: z.last} }

func (m *groupMerger) begin(group int) {
	m.group = group
	m.bufferBytes = m.to.BufferBytes()
	m.buffer.raw = m.buffer.raw[:0]
	m.isSmall = true
	m.size.reset()
}

// end closes the scanners of the key group.
func (m *groupMerger) end() {
	for i := range m.sections {
		m.sections[i].Close()
	}
	for i := range m.raw {
		m.raw[i].Close()
	}
	// A scanner refers to the prefetched bytes of its file, which must not outlive the key group.
	clear(m.sections)
	clear(m.raw)
	m.sections = m.sections[:0]
	m.raw = m.raw[:0]
	m.files = m.files[:0]
}

// run passes the key group to the loader.
func (m *groupMerger) run() error {
	if err := m.restoreRaw(); err != nil {
		return err
	}
	if len(m.sections) == 0 {
		return nil
	}
	if hasDeltas := m.base().first > 0; hasDeltas && m.isSmall {
		if err := m.measure(); err != nil {
			return err
		}
		if m.size.keys == 0 { // The deltas have removed all keys, so the loader needs no table.
			return nil
		}
	}
	if err := m.to.BeginGroup(m.group, m.size.keys, m.size.bytes); err != nil {
		return err
	}
	m.out = m.to
	if err := m.merge(); err != nil {
		return err
	}
	return m.to.EndGroup()
}

// base returns the file that holds the full state.
func (m *groupMerger) base() mergedFile { return m.files[len(m.files)-1] }

func (m *groupMerger) restoreRaw() error {
	for i := range m.raw {
		s := &m.raw[i]
		mayBeInBuffer := s.isDecompressed()
		data, err := s.take(s.left)
		if err != nil {
			return err
		}
		if mayBeInBuffer { // The loader may keep the section, but the next key group overwrites the buffer.
			data = bytes.Clone(data)
		}
		if err := m.to.RestoreSection(m.group, s.head.State, s.head.Count, data); err != nil {
			return err
		}
	}
	return nil
}

// measure replaces the estimated size of a small key group with the exact one, by a merge without a loader. The
// headers do not tell whether a delta adds, replaces or removes keys, and a loader sizes its table and chooses
// between memory and disk by the result. A large key group keeps the estimate, because it would be read twice.
func (m *groupMerger) measure() error {
	m.size.reset()
	m.out = &m.size
	err := m.merge()
	for i := range m.sections {
		m.sections[i].rewind()
	}
	return err
}

// merge passes all values to m.out.
func (m *groupMerger) merge() error {
	for i := range m.sections {
		if err := m.sections[i].nextKey(); err != nil {
			return err
		}
	}
	deltas, base := m.sections[:m.base().first], m.sections[m.base().first:]
	for {
		// Most keys are only in the base. They must not cost a comparison for each of a hundred deltas.
		changed := leastOf(deltas)
		if err := m.passUnchanged(base, changed); err != nil || changed == nil {
			return err
		}
		if err := m.mergeKey(changed.key); err != nil {
			return err
		}
	}
}

// leastOf returns the scanner with the least key, or nil if all are done.
func leastOf(scanners []entryScanner) (least *entryScanner) {
	for i := range scanners {
		if s := &scanners[i]; !s.done && (least == nil || s.key.Compare(least.key) < 0) {
			least = s
		}
	}
	return least
}

// passUnchanged passes on the entries of the base before the key of changed, or all of them if changed is nil.
func (m *groupMerger) passUnchanged(base []entryScanner, changed *entryScanner) error {
	for s := leastOf(base); s != nil; s = leastOf(base) {
		if changed != nil && s.key.Compare(changed.key) >= 0 {
			break
		}
		if err := m.passValue(s); err != nil {
			return err
		}
		if err := s.nextKey(); err != nil {
			return err
		}
	}
	return nil
}

// passValue passes on the value at which s stands.
func (m *groupMerger) passValue(s *entryScanner) error {
	if s.valueBytes > min(LargeValue, m.bufferBytes) && m.usesPieces(s.st) {
		m.beginPieces(s.st, s.key.Encoded)
		err := s.elements(func(e Element) error { return m.addElement(e.Encoded) })
		return cmp.Or(err, m.pieces.Flush())
	}
	value, err := s.take(s.valueBytes)
	if err != nil {
		return err
	}
	return m.out.RestoreValue(s.st, s.key.Encoded, value)
}

// mergeKey consumes the entries of a key in all files.
func (m *groupMerger) mergeKey(key Key) error {
	m.key = Key{key.Hash, append(m.key.Encoded[:0], key.Encoded...)}
	superseded := false
	for i, f := range m.files {
		changed, err := m.mergeFile(i, superseded)
		if err != nil {
			return err
		}
		if !changed && !f.whole {
			continue
		}
		if err := m.finishOmittedMaps(i); err != nil {
			return err
		}
		superseded = true
	}
	return nil
}

// mergeFile consumes the entries of the current key in a file, and reports whether it has any. superseded is true
// if a newer file has changed the key.
func (m *groupMerger) mergeFile(file int, superseded bool) (changed bool, err error) {
	listed := false
	for i := m.files[file].first; i < m.files[file].end; i++ {
		s := &m.sections[i]
		if s.done || s.key.Hash != m.key.Hash || !bytes.Equal(s.key.Encoded, m.key.Encoded) {
			continue
		}
		changed = true
		switch kind := s.head.State.Kind; {
		case kind == ChangedKeys: // It precedes the other sections of its file.
			listed = true
		case kind == MapPatchKind && !listed:
			err = s.fail(malformed("a patch belongs to a key that is not listed as changed"))
		default:
			err = m.mergeValue(s, file, superseded)
		}
		if err == nil {
			err = s.nextKey()
		}
		if err != nil {
			return false, err
		}
	}
	return changed, nil
}

// mergeValue consumes the value or the patch at which s stands.
func (m *groupMerger) mergeValue(s *entryScanner, file int, superseded bool) error {
	open := slices.IndexFunc(m.open, func(o openMap) bool { return o.newest.st.Name == s.st.Name })
	isPatch := s.head.State.Kind == MapPatchKind
	switch {
	case open < 0 && superseded:
		return s.skipValue()
	case open < 0 && !isPatch:
		return m.passValue(s)
	case open < 0:
		m.open = append(m.open, openMap{newest: s})
		open = len(m.open) - 1
	}
	o := &m.open[open]
	if s.st != o.newest.st || s.head.KeyFormat != o.newest.head.KeyFormat {
		return s.fail(malformed("a patch and its map have different formats"))
	}
	if !isPatch {
		return m.finishMap(open, s)
	}
	patch, err := s.take(s.valueBytes)
	o.patches = append(o.patches, bytes.Clone(patch))
	o.file = file
	return err
}

// finishOmittedMaps ends the open maps for which a file that has changed the current key has no entry.
func (m *groupMerger) finishOmittedMaps(file int) error {
	for i := len(m.open) - 1; i >= 0; i-- {
		o := &m.open[i]
		if o.file == file { // The file has a patch, so the map is in an older one.
			continue
		}
		// A file omits a map whose entries have all expired.
		if !o.newest.st.TTL {
			return o.newest.fail(malformed("a patch belongs to a key that has no map"))
		}
		if err := m.finishMap(i, nil); err != nil {
			return err
		}
	}
	return nil
}

// finishMap applies the patches of an open map to the value at which base stands. base may be nil. A map that has no
// entries afterwards is not passed on.
func (m *groupMerger) finishMap(i int, base *entryScanner) (err error) {
	o := m.open[i]
	m.open = slices.Delete(m.open, i, i+1)
	st := o.newest.st
	patches := NewMapPatches(st.Key.Size, st.TTL)
	for _, patch := range slices.Backward(o.patches) {
		if err := patches.Add(patch); err != nil {
			return o.newest.fail(err)
		}
	}
	m.beginPieces(st, m.key.Encoded)
	if base != nil {
		base.head.State.ItemSize = patches.valueSize // The metadata of older snapshots lacks it.
		err = base.elements(func(e Element) error { return m.addElement(patches.replace(e.Key, e.Encoded)) })
	}
	for _, c := range patches.changes {
		if !c.placed && err == nil {
			err = m.addElement(c.entry)
		}
	}
	return cmp.Or(err, m.pieces.Flush())
}

// usesPieces reports whether a collection is divided. Those of a small key group are in memory anyway.
func (m *groupMerger) usesPieces(st *State) bool { return !m.isSmall && m.to.TakesPieces(st.Name) }

func (m *groupMerger) beginPieces(st *State, key []byte) {
	m.pieces.Reset(func(piece []byte) error { return m.out.RestoreValue(st, key, piece) })
	m.pieces.whole = !m.usesPieces(st)
}

// addElement adds an element to the pieces, unless it is nil.
func (m *groupMerger) addElement(e []byte) error {
	if e != nil {
		m.pieces.Buf = append(m.pieces.Buf, e...)
		m.pieces.Added(1)
	}
	return m.pieces.Err()
}
