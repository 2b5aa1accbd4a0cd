package file

import "time"

// maxSkipped limits the recorded skipped files, which take about 100 KB at 100 bytes per path. Further files are
// recognized as unread only as long as forgottenFiles can tell.
const maxSkipped = 1000

// The warnings about files that are not read.
const (
	sizeChanged = "the size of a file changed after it was discovered, and its new content is not read; " +
		"use file.QuietFor to wait until files are complete, or file.RereadChanged to read each version of a file" +
		rereadRepeats
	timeChanged = "a file was replaced or touched after it was discovered, and is not read again; " +
		"use file.RereadChanged to read each version of a file" + rereadRepeats
	rereadRepeats = " in full; that repeats the records of a log that grows or is rotated, so " + datedNames
	tooOld        = "a new file is too old to be distinguished from files that were already read, and is skipped; "
	appearedOld   = "unknown files have appeared while the job was down, and are too old to be read; "
	unreadRemedy  = "pass a longer time to file.Remember"
	unsureRemedy  = "file.Remember cannot add a file that may have been read before, so touch each file that is to be read"
)

// seenFiles distinguishes new files from files that were discovered before. It remembers the files
// modified within window before the newest file. A file that was modified before the horizon is read
// only if it is certainly unread and a longer window covers it.
type seenFiles struct {
	window time.Duration
	// reread is true if each version of a file counts as a new file.
	reread  bool
	seen    map[string]Info
	horizon time.Time
	// changed holds the paths in seen whose version there was not queued for reading.
	changed map[string]bool
	// skipped holds listed files before the horizon that have never been read.
	skipped   map[string]Info
	forgotten forgottenFiles
	// listed is the last listing of this attempt, nil before the first.
	listed map[string]struct{}
	// first is zero unless the source is bounded.
	first firstListing
}

// fileWarning is a warning about files, to be logged.
type fileWarning struct {
	what  string
	attrs []any
}

func attrsOf(f Info) []any { return []any{"file", f.Path, "size", f.Size, "modified", f.ModTime} }

func newSeenFiles(window time.Duration) seenFiles {
	return seenFiles{window: window, seen: map[string]Info{}, changed: map[string]bool{}, skipped: map[string]Info{}}
}

// queue records that this version of a file is queued for reading.
func (m *seenFiles) queue(f Info) {
	m.seen[f.Path] = f
	delete(m.changed, f.Path)
	delete(m.skipped, f.Path)
}

// noteUnread completes a restored state without notes. Such a state holds the newest version of a file even if only an
// older one is among the unfinished splits.
func (m *seenFiles) noteUnread(unfinished []Split) {
	if m.forgotten.valid {
		return
	}
	for _, s := range unfinished {
		if known, ok := m.seen[s.Path]; ok && !sameVersion(known, s.Info) {
			m.changed[s.Path] = true
		}
	}
}

// queued reports whether this version of a file has been queued for reading.
func (m *seenFiles) queued(f Info) bool {
	known, ok := m.seen[f.Path]
	return ok && sameVersion(known, f) && !m.changed[f.Path]
}

// take returns the new files of a listing and remembers them. A file is identified by its path, so
// a file that was touched or appended to is not new, unless m.reread is set.
func (m *seenFiles) take(found []Info, now time.Time) (fresh []Info, odd []fileWarning) {
	if !m.forgotten.valid {
		m.forgotten.since = m.horizon
	}
	odd = m.renamed(found)
	earliest := m.windowStart(now)
	listed := make(map[string]struct{}, len(found))
	var unread, unsure []Info // the files that are too old
	for _, f := range found {
		listed[f.Path] = struct{}{}
		known, ok := m.seen[f.Path]
		switch {
		case m.queued(f):
		case ok && !m.reread:
			odd = append(odd, m.ignoreChange(known, f)...)
		case ok, !f.ModTime.Before(m.horizon), !f.ModTime.Before(earliest) && m.neverRead(f):
			m.queue(f)
			fresh = append(fresh, f)
		case m.neverRead(f):
			unread = append(unread, f)
		default:
			unsure = append(unsure, f)
		}
	}
	if m.listed == nil {
		odd = append(odd, m.appearedWhileDown(unread, unsure)...)
	} else {
		odd = append(odd, m.appeared(unread, unreadRemedy)...)
		odd = append(odd, m.appeared(unsure, unsureRemedy)...)
	}
	m.listed = listed
	m.recordSkipped(unread)
	m.forget(unsure, now)
	return fresh, odd
}

// ignoreChange records the current version of a known file without reading it. It warns once per version.
func (m *seenFiles) ignoreChange(known, f Info) []fileWarning {
	m.seen[f.Path] = f // a file that is touched is remembered for longer
	m.changed[f.Path] = true
	switch {
	case known.Size != f.Size:
		return []fileWarning{{sizeChanged, attrsOf(f)}}
	case !sameVersion(known, f):
		return []fileWarning{{timeChanged, attrsOf(f)}}
	}
	return nil
}

// neverRead reports whether a file before the horizon is certainly unread.
func (m *seenFiles) neverRead(f Info) bool {
	_, recorded := m.skipped[f.Path]
	return recorded || m.forgotten.excludes(f)
}

// appeared warns about each old file that the previous listing did not have.
func (m *seenFiles) appeared(old []Info, remedy string) (odd []fileWarning) {
	for _, f := range old {
		if _, there := m.listed[f.Path]; !there {
			odd = append(odd, fileWarning{tooOld + remedy, attrsOf(f)})
		}
	}
	return odd
}

// appearedWhileDown returns one warning if the first listing has old files that the restored state does not know.
func (m *seenFiles) appearedWhileDown(unread, unsure []Info) []fileWarning {
	if !m.forgotten.valid {
		return nil
	}
	var names []string
	for _, f := range unread {
		if _, recorded := m.skipped[f.Path]; !recorded {
			names = append(names, f.Path)
		}
	}
	certain := len(names)
	for _, f := range unsure {
		if !m.forgotten.mayHold(f.Path) {
			names = append(names, f.Path)
		}
	}
	// The count reveals additions that a crowded filter takes for known files.
	count := max(len(names), certain+len(unsure)-int(m.forgotten.listed))
	if count == 0 {
		return nil
	}
	remedy := unreadRemedy
	if count > certain {
		remedy = unsureRemedy
	}
	return []fileWarning{{appearedOld + remedy, []any{"files", count, "first", names[:min(len(names), 5)]}}}
}

// recordSkipped replaces the skipped files. Files that are recorded already keep their place.
func (m *seenFiles) recordSkipped(unread []Info) {
	before := m.skipped
	m.skipped = map[string]Info{}
	for _, f := range unread {
		if _, recorded := before[f.Path]; recorded {
			m.skipped[f.Path] = f
		}
	}
	for _, f := range unread {
		if len(m.skipped) < maxSkipped {
			m.skipped[f.Path] = f
		}
	}
}

// windowStart returns the beginning of the window. Modification times in the future count
// as now, so that they cannot move the horizon past files that are yet to appear.
func (m *seenFiles) windowStart(now time.Time) time.Time {
	var newest time.Time
	for _, f := range m.seen {
		if f.ModTime.After(newest) {
			newest = f.ModTime
		}
	}
	if newest.After(now) {
		newest = now
	}
	return newest.Add(-m.window)
}

// forget advances the horizon and drops the files before it. old holds the listed files that were dropped earlier,
// or may have been.
func (m *seenFiles) forget(old []Info, now time.Time) {
	if h := m.windowStart(now); h.After(m.horizon) {
		m.horizon = h
	}
	for p, f := range m.seen {
		if !f.ModTime.Before(m.horizon) {
			continue
		}
		delete(m.seen, p)
		delete(m.changed, p)
		m.forgotten.add(p)
		if _, there := m.listed[p]; there {
			old = append(old, f)
		}
	}
	m.forgotten.update(old, m.horizon)
}
