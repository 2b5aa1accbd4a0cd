package snapshot

import (
	"bytes"
	"fmt"
	"slices"
)

// mapKind is the kind of a map state.
const mapKind = "map"

// patchedState collects the patched maps of one state while a Chain reads its files from the newest
// to the oldest.
type patchedState struct {
	// head has the kind of the state itself.
	head SectionHeader
	// open holds the maps whose base has not been found yet, by key. done holds the results.
	open map[string]*patchedMap
	done []*patchedMap
}

// patchedMap is the map of one key.
type patchedMap struct {
	key Key
	// patches are ordered newest first. value is the result of applying them.
	patches [][]byte
	value   []byte
}

// patchedStates holds the patched states of one operator in one key group.
type patchedStates []*patchedState

// read takes the patches of the next older file, and the maps that they apply to. newer lists the
// keys that newer files have changed.
func (all *patchedStates) read(p *chainPart, newer keyList) error {
	for _, s := range p.patches {
		if !slices.ContainsFunc(*all, func(o *patchedState) bool { return o.head.State.Name == s.head.State.Name }) {
			head := s.head
			head.State.Kind = mapKind
			*all = append(*all, &patchedState{head: head, open: map[string]*patchedMap{}})
		}
	}
	for _, s := range *all {
		if err := s.read(p, newer); err != nil {
			return fmt.Errorf("state %q: %w", s.head.State.Name, err)
		}
	}
	return nil
}

func (s *patchedState) read(p *chainPart, newer keyList) error {
	err := s.each(p.sections, mapKind, func(key Key, value []byte) error {
		if m := s.open[string(key.Encoded)]; m != nil {
			return s.finish(m, value)
		}
		return nil
	})
	if err != nil {
		return err
	}
	patched := map[*patchedMap]bool{}
	err = s.each(p.patches, MapPatchKind, func(key Key, patch []byte) error {
		if !p.changed.contains(key) {
			return malformed("a patch belongs to a key that is not listed as changed")
		}
		if !newer.contains(key) && s.open[string(key.Encoded)] == nil {
			s.open[string(key.Encoded)] = &patchedMap{key: key}
		}
		if m := s.open[string(key.Encoded)]; m != nil {
			m.patches, patched[m] = append(m.patches, patch), true
		}
		return nil
	})
	for _, m := range s.open {
		if err != nil || patched[m] || !p.whole && !p.changed.contains(m.key) {
			continue
		}
		// A file omits a map whose entries have all expired.
		if !s.head.State.TTL {
			return malformed("a patch belongs to a key that has no map")
		}
		err = s.finish(m, []byte{0})
	}
	return err
}

// each calls fn with the entries of the state's sections, which must have the given kind.
func (s *patchedState) each(sections []mergedSection, kind string, fn func(key Key, value []byte) error) error {
	want := s.head.State
	want.Kind = kind
	for _, section := range sections {
		if section.head.State.Name != want.Name {
			continue
		}
		if section.head.State != want || section.head.KeyFormat != s.head.KeyFormat || want.Format.Size != 0 {
			return malformed("a patch and its map have different formats")
		}
		c := newSectionCursor(section)
		for ; c.err == nil && !c.done; c.advance() {
			if err := fn(c.key, c.value); err != nil {
				return err
			}
		}
		if c.err != nil {
			return c.err
		}
	}
	return nil
}

// finish applies the patches of m to base. It drops a map that has no entries afterwards.
func (s *patchedState) finish(m *patchedMap, base []byte) (err error) {
	delete(s.open, string(m.key.Encoded))
	patches := NewMapPatches(s.head.State.Key.Size, s.head.State.TTL)
	for _, patch := range slices.Backward(m.patches) {
		if err := patches.Add(patch); err != nil {
			return err
		}
	}
	if m.value, err = patches.Apply(base); err == nil && !bytes.Equal(m.value, []byte{0}) {
		s.done = append(s.done, m)
	}
	return err
}

// sections returns the finished maps as sections.
func (all patchedStates) sections() (sections []mergedSection) {
	for _, s := range all {
		if len(s.done) == 0 {
			continue
		}
		slices.SortFunc(s.done, func(a, b *patchedMap) int { return a.key.Compare(b.key) })
		section := mergedSection{head: s.head}
		section.head.Count = len(s.done)
		for _, m := range s.done {
			section.data = AppendItem(AppendItem(section.data, s.head.KeyFormat.Size, m.key.Encoded), 0, m.value)
		}
		sections = append(sections, section)
	}
	return sections
}

func (l keyList) contains(k Key) bool {
	_, ok := slices.BinarySearchFunc(l, k, Key.Compare)
	return ok
}
