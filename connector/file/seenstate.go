package file

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Enumeration cannot gain fields, and programs take each element of Enumeration.Seen for a file. The rest of the state
// therefore follows Seen within its capacity, as notes whose Path begins with one of these prefixes. No path of a file
// begins with NUL. If a wrapper of the enumerator drops the notes, old files count as possibly read.
// docs/internals/format/file-source.md specifies the notes.
const (
	notePrefix  = "\x00"
	changedNote = notePrefix + "changed:"
	skippedNote = notePrefix + "skipped:"
	filterNote  = notePrefix + "filter:"
	listedNote  = notePrefix + "listed:"
	horizonNote = notePrefix + "horizon:"
	firstNote   = notePrefix + "first:"
	timesNote   = notePrefix + "times:"
)

func isNote(f Info) bool { return strings.HasPrefix(f.Path, notePrefix) }

// hideNotes returns the files that precede the notes.
func hideNotes(all []Info) []Info {
	if first := slices.IndexFunc(all, isNote); first >= 0 {
		return all[:first]
	}
	return all
}

// withNotes is the inverse of hideNotes.
func withNotes(seen []Info) []Info {
	for len(seen) < cap(seen) && isNote(seen[:len(seen)+1][len(seen)]) {
		seen = seen[:len(seen)+1]
	}
	return seen
}

// withHorizon records the horizon to which the notes refer, unless there are no notes or it is recorded already.
func withHorizon(all []Info, horizon time.Time) []Info {
	recorded := slices.ContainsFunc(all, func(f Info) bool { return f.Path == horizonNote })
	if recorded || !slices.ContainsFunc(all, isNote) {
		return all
	}
	return append(all, Info{Path: horizonNote, ModTime: horizon})
}

// store sets the fields of e that describe the discovered files. It adds the given notes to its own.
func (m *seenFiles) store(e *Enumeration, notes ...Info) {
	e.Horizon = m.horizon
	e.Seen = slices.SortedFunc(maps.Values(m.seen), byPath)
	e.Seen = append(e.Seen, notes...)
	for _, path := range slices.Sorted(maps.Keys(m.changed)) {
		e.Seen = append(e.Seen, Info{Path: changedNote + path})
	}
	for _, f := range slices.SortedFunc(maps.Values(m.skipped), byPath) {
		e.Seen = append(e.Seen, Info{skippedNote + f.Path, f.Size, f.ModTime})
	}
	if m.first.paths != "" {
		e.Seen = withHorizon(append(e.Seen, Info{Path: firstNote + m.first.paths, Size: m.first.digest}), m.horizon)
	}
	if g := &m.forgotten; g.valid {
		e.Seen = append(e.Seen, Info{filterNote + string(g.filter), g.added, g.since}, Info{Path: listedNote, Size: g.listed})
		e.Seen = withHorizon(e.Seen, m.horizon)
	}
	e.Seen = hideNotes(e.Seen)
}

func (m *seenFiles) restore(e *Enumeration) {
	m.horizon = e.Horizon
	raised := false
	for _, f := range withNotes(e.Seen) {
		if !isNote(f) {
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
		case firstNote:
			m.first = firstListing{text, f.Size}
		case horizonNote:
			raised = e.Horizon.After(f.ModTime)
		}
	}
	if raised { // A wrapper has declared all earlier files as handled, including those that the notes show as unread.
		m.forgotten = forgottenFiles{}
		clear(m.skipped)
	}
}
