package file

import (
	"slices"
	"strings"
	"time"
)

// seenFiles distinguishes new files from files that were discovered before. It remembers the files
// modified within window before the newest file. Files modified before the horizon are assumed to
// have been handled.
type seenFiles struct {
	window  time.Duration
	seen    map[string]Info
	horizon time.Time
	// listed is the last listing of this attempt, nil before the first.
	listed map[string]struct{}
}

// fileWarning is a warning about a file, to be logged.
type fileWarning struct {
	file Info
	what string
}

func newSeenFiles(window time.Duration) seenFiles {
	return seenFiles{window: window, seen: map[string]Info{}}
}

func (m *seenFiles) restore(e *Enumeration) {
	m.horizon = e.Horizon
	for _, f := range e.Seen {
		m.seen[f.Path] = f
	}
}

func (m *seenFiles) store(e *Enumeration) {
	e.Horizon = m.horizon
	e.Seen = make([]Info, 0, len(m.seen))
	for _, f := range m.seen {
		e.Seen = append(e.Seen, f)
	}
	slices.SortFunc(e.Seen, func(a, b Info) int { return strings.Compare(a.Path, b.Path) })
}

// take returns the new files of a listing and remembers them. A file is identified by its path, so
// a file that was touched or appended to is not new.
func (m *seenFiles) take(found []Info, now time.Time) (fresh []Info, odd []fileWarning) {
	listed := make(map[string]struct{}, len(found))
	for _, f := range found {
		listed[f.Path] = struct{}{}
		known, ok := m.seen[f.Path]
		switch {
		case ok:
			if known.Size != f.Size {
				odd = append(odd, fileWarning{f, "the size of a file changed after it was discovered, and the added data is not read; use file.QuietFor to wait until files are complete"})
			}
			m.seen[f.Path] = f // a file that is touched is remembered for longer
		case f.ModTime.Before(m.horizon):
			if _, there := m.listed[f.Path]; m.listed != nil && !there {
				odd = append(odd, fileWarning{f, "a new file is too old to be distinguished from files that were already read, and is skipped; pass a longer time to file.Remember"})
			}
		default:
			m.seen[f.Path] = f
			fresh = append(fresh, f)
		}
	}
	m.listed = listed
	m.forget(now)
	return fresh, odd
}

// forget advances the horizon and drops the files before it. Modification times in the future count
// as now, so that they cannot move the horizon past files that are yet to appear.
func (m *seenFiles) forget(now time.Time) {
	var newest time.Time
	for _, f := range m.seen {
		if f.ModTime.After(newest) {
			newest = f.ModTime
		}
	}
	if newest.After(now) {
		newest = now
	}
	if h := newest.Add(-m.window); h.After(m.horizon) {
		m.horizon = h
	}
	for p, f := range m.seen {
		if f.ModTime.Before(m.horizon) {
			delete(m.seen, p)
		}
	}
}
