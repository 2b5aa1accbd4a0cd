package file

import (
	"maps"
	"slices"
	"strings"
)

// Enumeration cannot gain fields, so Enumeration.Seen also holds notes, whose Path begins with one of these prefixes.
// No path of a file begins with NUL. docs/internals/format/file-source.md specifies the notes.
const (
	notePrefix  = "\x00"
	changedNote = notePrefix + "changed:"
	skippedNote = notePrefix + "skipped:"
	filterNote  = notePrefix + "filter:"
	listedNote  = notePrefix + "listed:"
)

func (m *seenFiles) store(e *Enumeration) {
	e.Horizon = m.horizon
	e.Seen = slices.SortedFunc(maps.Values(m.seen), byPath)
	for _, path := range slices.Sorted(maps.Keys(m.changed)) {
		e.Seen = append(e.Seen, Info{Path: changedNote + path})
	}
	for _, f := range slices.SortedFunc(maps.Values(m.skipped), byPath) {
		e.Seen = append(e.Seen, Info{skippedNote + f.Path, f.Size, f.ModTime})
	}
	if g := &m.forgotten; g.valid {
		e.Seen = append(e.Seen, Info{filterNote + string(g.filter), g.added, g.since}, Info{Path: listedNote, Size: g.listed})
	}
}

func (m *seenFiles) restore(e *Enumeration) {
	m.horizon = e.Horizon
	for _, f := range e.Seen {
		if !strings.HasPrefix(f.Path, notePrefix) {
			m.seen[f.Path] = f
			continue
		}
		switch kind, text, _ := strings.Cut(f.Path, ":"); kind + ":" {
		case changedNote:
			m.changed[text] = true
		case skippedNote:
			m.skipped[text] = Info{text, f.Size, f.ModTime}
		case filterNote:
			m.forgotten.valid = true
			m.forgotten.filter = []byte(text)
			m.forgotten.added = f.Size
			m.forgotten.since = f.ModTime
		case listedNote:
			m.forgotten.listed = f.Size
		}
	}
}
