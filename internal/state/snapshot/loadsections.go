package snapshot

import (
	"context"
	"errors"
	"io"
)

// This file finds the sections of a key group for a groupMerger, and checks their order.

// mergedFile is the part of one file in a key group.
type mergedFile struct {
	// The file's scanners are groupMerger.sections[first:end].
	first, end int
	// hasKeyList is true if the part lists its changed keys, and whole if it supersedes all older files.
	hasKeyList, whole bool
}

// addFile finds the sections of the next older file, and reports whether the file supersedes all older ones.
func (m *groupMerger) addFile(ctx context.Context, f *FileReader) (whole bool, err error) {
	s := f.Scan(ctx, m.group, m.op.ID)
	defer s.Close()
	s.maxAhead = m.bufferBytes / 4
	if err := m.buffer.decompress(s, min(m.bufferBytes, maxSmallGroup)); err != nil {
		return false, err
	}
	m.isSmall = m.isSmall && s.isDecompressed()
	file := mergedFile{first: len(m.sections), whole: !f.isDelta}
	for {
		h, size, err := s.NextSized()
		if errors.Is(err, io.EOF) {
			file.end = len(m.sections)
			m.files = append(m.files, file)
			return file.whole, nil
		}
		if err != nil {
			return false, err
		}
		if err := file.admit(&h.State, f.hasPatches); err != nil {
			return false, s.fail(err)
		}
		m.addSection(s, h, size)
	}
}

// admit records the next section of the part, or refuses it if it cannot follow the earlier ones.
func (f *mergedFile) admit(st *State, mayHavePatches bool) error {
	switch st.Kind {
	case RawKind: // It has no keys, so it may come anywhere.
	case ChangedKeys:
		if f.hasKeyList || f.whole {
			return malformed("unexpected second list of changed keys")
		}
		f.hasKeyList = true
	case AllKeys:
		if f.hasKeyList {
			return malformed("unexpected second list of changed keys")
		}
		f.whole = true
	case MapPatchKind:
		// The maps that patches apply to are in older files, which a whole part supersedes.
		if !mayHavePatches || f.whole || st.Format.Size != 0 {
			return malformed("unexpected patches of state %q", st.Name)
		}
		fallthrough
	default:
		if !f.whole && !f.hasKeyList {
			return malformed("state %q precedes the list of changed keys", st.Name)
		}
	}
	return nil
}

// addSection creates a scanner for the section at which s stands, unless the merge does not need it.
func (m *groupMerger) addSection(s *Scanner, h SectionHeader, size int) {
	listed := m.op.StateNamed(h.State.Name)
	switch kind := h.State.Kind; {
	case kind == ChangedKeys:
		m.sections = append(m.sections, entryScanner{Scanner: s.fork(""), head: h})
	case kind == AllKeys: // It has no entries.
	case listed == nil: // The state was dropped.
	case kind == RawKind:
		if isNewest := len(m.files) == 0; isNewest {
			m.raw = append(m.raw, entryScanner{Scanner: s.fork(h.State.Name), head: h})
		}
	default:
		h.State.ItemSize = listed.ItemSize // Sections do not store it.
		m.sections = append(m.sections, entryScanner{Scanner: s.fork(h.State.Name), head: h, st: m.intern(h.State)})
		m.size.keys = max(m.size.keys, min(h.Count, size)) // The size bounds the untrusted count.
		m.size.bytes += int64(size)
	}
}

// intern returns one pointer for all sections of a state that have the same format, including those with patches.
func (m *groupMerger) intern(st State) *State {
	if st.Kind == MapPatchKind {
		st.Kind = mapKind
	}
	for _, known := range m.states {
		if *known == st {
			return known
		}
	}
	added := new(st)
	m.states = append(m.states, added)
	return added
}
