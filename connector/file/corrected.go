package file

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/health"
)

// oldVersion is what remains to be read of a file that has changed since its discovery.
type oldVersion struct {
	now Info
	// rest holds the unassigned splits, in the order of their ranges.
	rest []Split
}

func newOldVersion(now Info, rest []Split) *oldVersion {
	slices.SortFunc(rest, func(a, b Split) int { return cmp.Compare(a.From, b.From) })
	return &oldVersion{now, rest}
}

// correct replaces the unassigned splits of the files that have changed. found is sorted by path.
func (e *enumerator) correct(found []Info) error {
	changed := changedFiles(e.unassigned, found)
	if len(changed) == 0 {
		return nil
	}
	var queue []Split
	replaced := map[string]bool{}
	for _, s := range e.unassigned {
		old := changed[s.Path]
		switch {
		case old == nil || sameVersion(s.Info, old.now):
			queue = append(queue, s)
		case !replaced[s.Path]:
			splits, err := e.replace(old)
			if err != nil {
				return err
			}
			replaced[s.Path] = true
			e.seen.first.exchange(s.Info, old.now)
			queue = append(queue, splits...)
		}
	}
	e.unassigned, e.backlog = queue, len(queue)
	return nil
}

// awaitsCorrection reports whether the attempt must begin with a later listing, because the new version of an
// unfinished file is still being written. A reader would fail on that file.
func (e *enumerator) awaitsCorrection(found, quiet []Info) bool {
	if e.assigning || len(quiet) == len(found) {
		return false
	}
	writing := changedFiles(e.unassigned, found)
	for path := range changedFiles(e.unassigned, quiet) {
		delete(writing, path)
	}
	if len(writing) == 0 {
		return false
	}
	health.WarnOnce(e.ctx.Context(), "file source: an unfinished file is being written again, so the source waits until it has stopped changing: "+
		slices.Min(slices.Collect(maps.Keys(writing))))
	return true
}

// changedFiles returns, by path, the files of the splits that a listing has in another version.
func changedFiles(splits []Split, found []Info) map[string]*oldVersion {
	changed := map[string]*oldVersion{}
	for _, s := range splits {
		i, listed := slices.BinarySearchFunc(found, s.Info, byPath)
		if !listed || sameVersion(found[i], s.Info) {
			continue
		}
		if changed[s.Path] == nil {
			changed[s.Path] = &oldVersion{now: found[i]}
		}
		changed[s.Path].rest = append(changed[s.Path].rest, s)
	}
	for path, old := range changed {
		changed[path] = newOldVersion(old.now, old.rest)
	}
	return changed
}

// replace returns the splits that take the place of the rest of an old version.
func (e *enumerator) replace(old *oldVersion) ([]Split, error) {
	f := old.now
	log := e.ctx.Logger().With(attrsOf(f)...)
	front := old.front()
	queued := e.seen.queued(f)
	switch {
	case old.isUnread():
		log.Info("file source: a file changed before any of its records was read; only its new content is read")
	case !e.assigning && !queued && e.config.resumes(f.Path) && old.resumable():
		log.Warn("file source: a changed file continues at its stored positions, as file.ResumeChanged asks; its content before them is not read again",
			"read_up_to", readUpTo(front))
		e.noteQueued(f)
		return old.resume(), nil
	case e.config.reread, queued:
		e.warnOfReread(old)
	case e.assigning: // Readers may have other ranges. They fail, and the next attempt decides.
		return old.rest, nil
	default:
		return nil, old.refuse()
	}
	if queued {
		return nil, nil
	}
	e.noteQueued(f)
	return e.cut(f), nil
}

// noteQueued records that this version of a file is queued for reading. A bounded source remembers no files.
func (e *enumerator) noteQueued(f Info) {
	if e.config.every > 0 {
		e.seen.put(recordOf(f))
	}
}

func (e *enumerator) warnOfReread(old *oldVersion) {
	e.ctx.Logger().With(attrsOf(old.now)...).Warn("file source: a file changed while it was read, and is read from its beginning; "+
		"its records may repeat, and the rest of its old content is not read", "read_up_to", readUpTo(old.front()))
}

func attrsOf(f Info) []any { return []any{"file", f.Path, "size", f.Size, "modified", f.ModTime} }

// isUnread reports whether the rest is the whole file.
func (v *oldVersion) isUnread() bool {
	front := v.front()
	return front.From == 0 && front.Next == Begin
}

// front returns a split from whose position on nothing of the file has been read. If the last range is finished, it
// is an empty range at the end of the file.
func (v *oldVersion) front() Split {
	found := v.rest[0].Info
	front := Split{Info: found, From: found.Size, To: found.Size, Next: Begin}
	for _, s := range slices.Backward(v.rest) {
		if front.Next != Begin || s.To != front.From && s.To != Whole {
			break
		}
		front = s
	}
	return front
}

func readUpTo(front Split) string {
	if front.Next == Begin {
		return fmt.Sprintf("byte %d", front.From)
	}
	return front.Position()
}

// resumable reports whether the new size allows the finished ranges to be unchanged.
func (v *oldVersion) resumable() bool {
	front := v.front()
	lastFinished := front.From == front.To
	return v.now.Size == front.Size || !lastFinished && front.From < v.now.Size
}

// resume returns the rest as splits of the new version, whose last range extends to the new end.
func (v *oldVersion) resume() (splits []Split) {
	for _, s := range v.rest {
		switch {
		case s.From >= v.now.Size:
			continue
		case s.To == Whole:
		case s.To == s.Size, s.To > v.now.Size:
			s.To = v.now.Size
		}
		s.Info = v.now
		splits = append(splits, s)
	}
	return splits
}

// refuse returns the error for a file that the snapshot has read in part, with the options that apply to it.
func (v *oldVersion) refuse() error {
	changed := &ChangedError{v.rest[0].Info, v.now}
	message := fmt.Sprintf("%s; the snapshot holds records of the file up to %s; ", changed.describe(), readUpTo(v.front()))
	if v.resumable() {
		message += fmt.Sprintf("if the content up to there is unchanged, add file.ResumeChanged(%q), which repeats and skips nothing; otherwise ", v.now.Path)
	} else {
		message += "the new size rules out continuing from there, so "
	}
	message += "add file.RereadChanged(), which reads the whole file and may repeat those records; " + completeFiles
	return &reworded{message, changed}
}
