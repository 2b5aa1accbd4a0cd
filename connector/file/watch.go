package file

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
)

// This file applies the scans of a watching source.

// scanned queues the new files of a listing.
func (e *enumerator) scanned(l listing) error {
	s := l.scan
	e.recordMoves(s.moved)
	if err := e.followMoves(l.files); err != nil {
		return err
	}
	e.postpone(s.writing)
	quiet := l.files
	if len(s.writing) > 0 {
		quiet = slices.DeleteFunc(slices.Clone(quiet), func(f Info) bool {
			_, isWriting := s.writing[f.Path]
			return isWriting
		})
	}
	if e.awaitsCorrection(l.files, quiet) {
		return nil
	}
	if err := e.correct(quiet); err != nil {
		return err
	}
	if err := e.refuseChanged(s); err != nil {
		return err
	}
	e.seen.first, e.seen.lacksNotes = firstListing{}, false
	e.logIfNothing(l.files)
	e.enqueue(e.take(s))
	if len(l.files) > 0 { // An empty listing may come from a volume that is not mounted yet.
		e.seen.forgotten = nil
	}
	e.noteGrowing(s.writing)
	e.updateLoad(s)
	e.awaitAssignment(l.done, s.writing)
	e.digestRest()
	return e.open()
}

// recordMoves remembers contents under their new times and paths.
func (e *enumerator) recordMoves(moves []move) {
	if len(moves) == 0 {
		return
	}
	left := map[int64]bool{}
	var records []fileRecord
	for _, m := range moves {
		old, known := e.seen.get(m.from.path)
		if !known { // See HandleSourceEvent.
			continue
		}
		r := recordOf(m.to)
		r.content, r.queued = m.from.content, old.queued
		left[old.path] = true
		records = append(records, r)
	}
	e.seen.forget(func(r fileRecord) bool { return left[r.path] })
	e.seen.put(records...)
}

// followMoves gives the unassigned splits of touched and renamed files their present Info. found is sorted by path.
func (e *enumerator) followMoves(found []Info) error {
	stale := map[int64][]Split{}
	for _, s := range e.unassigned {
		if i, listed := slices.BinarySearchFunc(found, s.Info, byPath); !listed || !sameVersion(found[i], s.Info) {
			id := digestOf(s.Info)
			stale[id] = append(stale[id], s)
		}
	}
	if len(stale) == 0 {
		return nil
	}
	movedTo := map[int64]Info{}
	for _, f := range found {
		r, _ := e.seen.get(pathDigest(f.Path))
		rest := stale[r.queued]
		if len(rest) == 0 || !r.hasVersionOf(f) {
			continue
		}
		if e.assigning && !newOldVersion(f, rest).isUnread() { // Only the next attempt has all ranges of the file.
			return restartError{&ChangedError{rest[0].Info, f}}
		}
		movedTo[r.queued] = f
		e.seen.update(r.path, func(r *fileRecord) { r.queued = digestOf(f) })
	}
	for i, s := range e.unassigned {
		if f, moved := movedTo[digestOf(s.Info)]; moved {
			e.unassigned[i].Info = f
			e.keepOwner(s, e.unassigned[i])
		}
	}
	return nil
}

// postpone takes a file that is being written again out of the queue, if its new content will be read from the beginning
// anyway. Otherwise the source would wait for the file, which may never stop growing. The file then counts as new.
func (e *enumerator) postpone(writing map[string]Info) {
	if len(writing) == 0 {
		return
	}
	dropped := map[int64]bool{}
	for path, old := range changedFiles(e.unassigned, slices.SortedFunc(maps.Values(writing), byPath)) {
		hasGrown := old.now.Size > old.rest[0].Size
		switch {
		case old.isUnread():
		case hasGrown && !e.assigning && e.config.reread && !e.config.resumes(path):
			e.warnOfReread(old)
		default:
			continue
		}
		dropped[pathDigest(path)] = true
	}
	if len(dropped) == 0 {
		return
	}
	e.unassigned = slices.DeleteFunc(e.unassigned, func(s Split) bool { return dropped[pathDigest(s.Path)] })
	e.backlog = len(e.unassigned)
	e.seen.forget(func(r fileRecord) bool { return dropped[r.path] })
}

// refuseChanged returns an error if a scan has a file whose content has changed after it was read.
func (e *enumerator) refuseChanged(s *scan) error {
	if e.config.reread {
		return nil
	}
	var changed []Info
	for _, a := range s.complete {
		if r, _ := e.seen.get(pathDigest(a.Path)); r.size > 0 && !r.hasVersionOf(a.Info) {
			changed = append(changed, a.Info)
		}
	}
	for _, f := range s.writing { // A shorter file may be an unfinished upload of the same content.
		if r, _ := e.seen.get(pathDigest(f.Path)); r.size > 0 && f.Size > r.size {
			changed = append(changed, f)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	unfinished := e.unfinishedPaths() // The reader of such a file notices the change, and knows more about it.
	changed = slices.DeleteFunc(changed, func(f Info) bool { return unfinished[f.Path] })
	if len(changed) == 0 {
		return nil
	}
	f := slices.MinFunc(changed, byPath)
	r, _ := e.seen.get(pathDigest(f.Path))
	return changedAfterReading(r, f, len(changed)-1)
}

func (e *enumerator) unfinishedPaths() map[string]bool {
	paths := map[string]bool{}
	for _, s := range e.unassigned {
		paths[s.Path] = true
	}
	for _, splits := range e.reading {
		for _, s := range splits {
			paths[s.Path] = true
		}
	}
	return paths
}

// changedAfterReading returns the error for a finished file. others is the number of further such files.
func changedAfterReading(r fileRecord, now Info, others int) error {
	changed := &ChangedError{Info{now.Path, r.size, time.Unix(0, r.modified)}, now}
	what := "changed after it was read"
	if r.size == now.Size && r.content == 0 {
		what = "was modified after it was read, and before the source had a digest by which to compare its content"
	}
	message := fmt.Sprintf("file source: %s %s: %s", printable.Line(now.Path), what, changed.versions())
	if others > 0 {
		message += fmt.Sprintf("; %d other files have changed too", others)
	}
	message += "; to read each new content in full, which may repeat records, add file.RereadChanged(); " +
		"to continue without the new content, move the file away or skip it with file.Ignore; " + completeFiles
	return &reworded{message, changed}
}

// take remembers the complete files of a scan, and returns those that are to be read.
func (e *enumerator) take(s *scan) (fresh []Info) {
	records := make([]fileRecord, 0, len(s.complete))
	e.digester.queue = s.undigested
	if len(s.undigested) == 0 {
		clear(e.digester.failed)
	}
	for _, a := range s.complete {
		r := recordOf(a.Info)
		r.content = a.content
		old, known := e.seen.get(r.path)
		switch {
		case e.seen.queued(a.Info): // correct has replaced the splits of an older version.
		case !known && e.seen.forgotten.mayHold(a.Info):
		case known && old.size == 0 && a.Size == 0: // It was only touched.
		case !known, old.size == 0, e.config.reread:
			fresh = append(fresh, a.Info)
		default: // See refuseChanged.
			continue
		}
		records = append(records, r)
		if r.content == 0 {
			e.digester.queue = append(e.digester.queue, a.Info)
		}
	}
	e.seen.put(records...)
	return fresh
}

// updateLoad ends an awaited load once no file of the first listing waits for QuietFor. A file that grows was incomplete at
// the start, and may never stop growing, so the load does not wait for it.
func (e *enumerator) updateLoad(s *scan) {
	if !e.ready {
		e.unloaded = maps.Clone(s.writing)
	}
	maps.DeleteFunc(e.unloaded, func(path string, first Info) bool {
		now, waits := s.writing[path]
		_, grows := s.growing[path]
		return !waits || grows || !sameVersion(first, now)
	})
	e.loading = e.loading && len(e.unloaded) > 0
	if e.loading && !e.ready {
		e.ctx.Logger().Info("the initial load waits for files that were modified within the file.QuietFor period",
			"files", len(e.unloaded), "first", slices.Min(slices.Collect(maps.Keys(e.unloaded))))
	}
}

// vanished is the event of a reader that has skipped the rest of a file.
type vanished struct{ Info }

// HandleSourceEvent forgets a file that a reader has skipped. If the file was only renamed, it is then read as a new file.
func (e *enumerator) HandleSourceEvent(_ int, event any) error {
	if v, ok := event.(vanished); ok {
		skipped := digestOf(v.Info)
		e.seen.forget(func(r fileRecord) bool { return r.queued == skipped })
	}
	return nil
}
