package file

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A note is stored like a file whose Path begins with one of these prefixes. No path of a file begins with NUL.
// docs/internals/format/file-source.md specifies the notes.
const (
	notePrefix  = "\x00"
	changedNote = notePrefix + "changed:"
	skippedNote = notePrefix + "skipped:"
	filterNote  = notePrefix + "filter:"
	horizonNote = notePrefix + "horizon:"
	firstNote   = notePrefix + "first:"
	timesNote   = notePrefix + "times:"
)

func isNote(f Info) bool { return strings.HasPrefix(f.Path, notePrefix) }

// cutNote returns the prefix of a note and the text that follows it.
func cutNote(note Info) (kind, text string) {
	kind, text, _ = strings.Cut(note.Path, ":")
	return kind + ":", text
}

// withHorizon records the horizon to which the notes refer, unless there are no notes or it is recorded already.
func withHorizon(notes []Info, horizon time.Time) []Info {
	recorded := slices.ContainsFunc(notes, func(f Info) bool { return f.Path == horizonNote })
	if recorded || len(notes) == 0 {
		return notes
	}
	return append(notes, Info{Path: horizonNote, ModTime: horizon})
}

// store sets the fields of e that describe the discovered files. It adds the given notes to its own.
func (m *seenFiles) store(e *Enumeration, notes ...Info) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e.Digests = m.records.encode()
	e.notes = notes
	if m.first.paths != "" {
		e.notes = append(e.notes, Info{Path: firstNote + m.first.paths, Size: m.first.digest})
	}
	if g := m.forgotten; g != nil {
		e.Horizon = g.horizon
		e.notes = append(e.notes, g.notes...)
	}
}

func (m *seenFiles) restore(e *Enumeration) error {
	records, err := decodeRecords(e.Digests)
	if err != nil {
		return invalid(fmt.Sprintf("file source: %v; a wrapper must pass on Enumeration.Digests unchanged", err))
	}
	named := make([]fileRecord, len(e.Seen))
	for i, f := range e.Seen {
		named[i] = recordOf(f)
	}
	m.records = records.with(named)
	m.forgotten = forgottenIn(e)
	m.lacksNotes = len(e.Seen) > 0
	for _, note := range e.notes {
		switch kind, text := cutNote(note); kind {
		case changedNote:
			m.update(pathDigest(text), func(r *fileRecord) { r.queued = 0 })
		case filterNote:
			m.lacksNotes = false
		case firstNote:
			m.first = firstListing{text, note.Size}
		}
	}
	return nil
}
