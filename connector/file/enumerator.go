package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/jobcontext"
)

// enumerator discovers files and assigns one split per request.
type enumerator struct {
	ctx    connector.EnumeratorContext[Split]
	config *sourceConfig
	// storage is released by Close.
	storage Storage
	release func() error
	// split is the maximum size of a split in bytes, or 0 for whole files.
	split int64
	// order is nil unless the source makes watermarks.
	order *timeOrder

	started    bool // the first discovery of the job is done
	ready      bool // the first discovery of this attempt is done, or is not needed
	seen       seenFiles
	unassigned []Split
	waiting    []int // subtasks whose request has not been answered with a split
	// owned holds, by subtask, the ids of unassigned splits that go back to that reader without a request.
	owned map[int]map[string]bool
	// assigning is true once the attempt may have assigned a split. Until then, unassigned holds all unfinished splits.
	assigning bool
	// reading holds, by subtask, the splits that were assigned since the subtask's last request.
	reading map[int][]Split

	// growing holds the files that the last scan has found growing. Only examine uses it.
	growing  map[string]Info
	digester digester

	discovery *connector.Discovery
	retry     *connector.Retry
	// done reports a listing to the engine once all its files are assigned; it is nil if no listing
	// is pending. writing holds the listing's files that are still being written. backlog is the
	// number of assignments that its other files still need.
	done    func()
	writing map[string]Info
	backlog int
	// loading is true while an awaited initial load lacks files of the first listing. unloaded holds those files.
	loading  bool
	unloaded map[string]Info
	// catchingUp is true in a scheduled run until all readers have had nothing to read at once.
	catchingUp bool
	// isScheduled is true throughout such a run.
	isScheduled bool
}

// listing is the result of one discovery.
type listing struct {
	files []Info
	done  func()
	// scan is nil unless the source has Watch.
	scan *scan
}

func newEnumerator(ctx connector.EnumeratorContext[Split], c *sourceConfig, splittable bool, restored *Enumeration) (*enumerator, error) {
	e := &enumerator{ctx: ctx, config: c, owned: map[int]map[string]bool{}, reading: map[int][]Split{}}
	e.digester.failed = map[int64]bool{}
	if splittable {
		e.split = c.splitSize
	}
	if restored != nil {
		if err := e.seen.restore(restored); err != nil {
			return nil, err
		}
		e.started = restored.Started
		e.unassigned = slices.Clone(restored.Unassigned)
		e.seen.noteUnread(e.unassigned)
	}
	e.storage, e.release = c.connect()
	return e, nil
}

func (e *enumerator) Start() error {
	e.retry = connector.NewRetry(e.ctx.Context(), "listing files")
	jobcontext.From(e.ctx.Context()).DeclareSplitQueue(func() bool { return len(e.unassigned) > 0 })
	e.ownBegun()
	switch {
	case e.config.every > 0:
		job := jobcontext.From(e.ctx.Context())
		e.loading, e.catchingUp = job.Load == jobcontext.LoadPending, job.ScheduledRun
		e.isScheduled = job.ScheduledRun
		e.discovery = connector.NewDiscovery(e.ctx.Context())
		e.ctx.CallAsync(e.discover, e.discovered, 0, e.config.every)
	case e.started && len(e.unassigned) > 0:
		e.ctx.CallAsync(e.discover, e.relisted, 0, 0)
	case e.started:
		e.ready = true // a bounded source discovers its files only once
		if e.seen.first.paths != "" {
			// The engine regards a call without a delay as a part of the source's start, and would wait for it.
			e.ctx.CallAsync(e.config.listForComparison, e.relistedAtEnd, time.Nanosecond, 0)
		}
		return e.serveQueue()
	default:
		e.ctx.CallAsync(e.discover, e.discovered, 0, 0)
	}
	return nil
}

func (e *enumerator) discover(ctx context.Context) (any, error) {
	e.order.awaitPreviews(ctx)
	done := e.discovery.Begin()
	found, err := e.config.list(ctx, e.storage)
	if err != nil {
		return nil, err
	}
	l := listing{files: found, done: done}
	if e.config.every > 0 {
		l.scan, err = e.examine(ctx, found)
	}
	return l, err
}

// list returns the files that match the targets, sorted by path and without duplicates.
func (c *sourceConfig) list(ctx context.Context, s Storage) ([]Info, error) {
	var found []Info
	for _, t := range c.targets {
		t, err := t.resolve(ctx, s)
		if err != nil {
			return nil, &discoveryError{c.withStorage(t.where), err}
		}
		err = s.List(ctx, t.dir, t.deep(), func(f Info) error {
			if t.matches(f.Path) && !c.ignores(f.Path) {
				found = append(found, f)
			}
			return nil
		})
		if err != nil {
			return nil, &discoveryError{c.withStorage(t.where), err}
		}
	}
	slices.SortStableFunc(found, byPath)
	return slices.CompactFunc(found, func(a, b Info) bool { return a.Path == b.Path }), nil
}

func byPath(a, b Info) int { return strings.Compare(a.Path, b.Path) }

// discoveryError is a listing that failed.
type discoveryError struct {
	where string
	err   error
}

func (e *discoveryError) Unwrap() error { return e.err }

func (e *discoveryError) Error() string {
	if errors.Is(e.err, fs.ErrNotExist) {
		return fmt.Sprintf("file source: there is no file or directory %s; create it or correct its name", e.where)
	}
	return fmt.Sprintf("file source: cannot list %s: %v", e.where, e.err)
}

func (e *enumerator) discovered(result any, err error) error {
	if err != nil {
		return e.failed(err)
	}
	e.retry.Succeeded()
	if e.catchingUp && e.ready && !e.loading {
		return nil // Otherwise a writer that is faster than the job would keep the run from ending.
	}
	l := result.(listing)
	if l.scan != nil {
		return e.scanned(l)
	}
	quiet := e.quiet(l.files, time.Now())
	if err := e.correct(quiet); err != nil {
		return err
	}
	e.seen.first = newFirstListing(e.config, quiet)
	e.logIfNothing(quiet)
	e.enqueue(quiet)
	return e.open()
}

// enqueue queues the splits of new files.
func (e *enumerator) enqueue(fresh []Info) {
	for _, f := range fresh {
		e.unassigned = append(e.unassigned, e.cut(f)...)
	}
}

// open begins or continues the assignment after a listing.
func (e *enumerator) open() error {
	e.started, e.ready, e.assigning = true, true, true
	return e.serveQueue()
}

// logIfNothing logs that the job's first listing has no file. That is usual for a watched folder.
func (e *enumerator) logIfNothing(found []Info) {
	if len(found) > 0 || e.started {
		return
	}
	level := slog.LevelWarn
	if e.config.every > 0 {
		level = slog.LevelInfo
	}
	e.ctx.Logger().Log(e.ctx.Context(), level, "file source found no files", "where", e.config.withStorage(e.config.where()))
}

// relisted handles the listing of a restored bounded source, which only looks for changes. If the listing has
// failed, the readers report the files that they cannot read.
func (e *enumerator) relisted(result any, _ error) error {
	if l, ok := result.(listing); ok {
		quiet := e.quiet(l.files, time.Now())
		if e.awaitsCorrection(l.files, quiet) {
			e.ctx.CallAsync(e.discover, e.relisted, e.config.quiet, 0)
			return nil
		}
		if err := e.correct(quiet); err != nil {
			return err
		}
		e.compareFiles(l)
	}
	e.ready, e.assigning = true, true
	return e.serveQueue()
}

// awaitAssignment makes a listing the pending listing, whose files must be assigned before done reports it.
// If a listing is already pending, it updates that listing instead.
func (e *enumerator) awaitAssignment(done func(), writing map[string]Info) {
	switch {
	case e.done == nil:
		e.done = done
		e.writing = writing
		e.backlog = len(e.unassigned)
	case len(e.writing) > 0:
		keepOnly(e.writing, writing)
		e.backlog = len(e.unassigned)
	}
}

// keepOnly removes the paths that kept lacks from files.
func keepOnly(files, kept map[string]Info) {
	maps.DeleteFunc(files, func(path string, _ Info) bool {
		_, ok := kept[path]
		return !ok
	})
}

// quiet filters out the files of a bounded source that were modified too recently for QuietFor.
func (e *enumerator) quiet(found []Info, now time.Time) []Info {
	if e.config.quiet <= 0 {
		return found
	}
	var quiet []Info
	for _, f := range found {
		if e.config.isQuiet(f, now) {
			quiet = append(quiet, f)
		} else if !e.started {
			e.ctx.Logger().Warn("file source skips a file that was modified within the file.QuietFor period", "file", f.Path, "modified", f.ModTime)
		}
	}
	return quiet
}

// isQuiet reports whether a file is old enough for QuietFor.
func (c *sourceConfig) isQuiet(f Info, now time.Time) bool {
	return c.quiet <= 0 || !f.ModTime.After(now.Add(-c.quiet))
}

// cut divides a file into splits.
func (e *enumerator) cut(f Info) []Split {
	if e.config.compression.of(f.Path) == Uncompressed {
		return cut(f, e.split)
	}
	return []Split{{Info: f, To: Whole, Next: Begin}}
}

// failed handles a failed discovery. Once the source is running, an error that is not fatal is only
// logged, because the next discovery may succeed.
func (e *enumerator) failed(err error) error {
	switch {
	case !e.started && errors.Is(err, fs.ErrNotExist):
		return connector.Fatal(err)
	case !e.ready, errors.Is(err, connector.ErrFatal):
		return err
	}
	e.retry.Failed(e.config.withStorage(e.config.where()), err)
	if e.ctx.Context().Err() == nil {
		e.ctx.Logger().Warn("file source cannot list new files; it will try again", "error", err)
	}
	return nil
}

// AddReader drops any request from an earlier reader of the subtask.
func (e *enumerator) AddReader(subtask int) error {
	e.dropRequest(subtask)
	if !e.ready {
		return nil
	}
	return e.returnOwned()
}

func (e *enumerator) dropRequest(subtask int) {
	e.waiting = slices.DeleteFunc(e.waiting, func(s int) bool { return s == subtask })
}

func (e *enumerator) HandleSplitRequest(subtask int, _ string) error {
	e.dropRequest(subtask) // An earlier request may have crossed the return of the reader's splits.
	e.waiting = append(e.waiting, subtask)
	delete(e.reading, subtask)
	if !e.ready {
		return nil
	}
	return e.serveWaiting()
}

// serveWaiting answers as many waiting requests as possible, and drops the requests of readers that
// have failed.
func (e *enumerator) serveWaiting() error {
	if err := e.returnOwned(); err != nil {
		return err
	}
	var still []int
	readers := e.ctx.Readers()
	for _, subtask := range e.waiting {
		switch {
		case !slices.Contains(readers, subtask):
		case e.awaitsPreviews():
			still = append(still, subtask)
		case len(e.unassigned) > 0:
			if err := e.assignNext(subtask); err != nil {
				return err
			}
		case e.config.every <= 0:
			if err := e.ctx.NoMoreSplits(subtask); err != nil {
				return err
			}
		case e.loading: // An empty assignment would end the reader's load.
			still = append(still, subtask)
		default:
			if err := e.assignNothing(subtask); err != nil {
				return err
			}
			still = append(still, subtask)
		}
	}
	e.waiting = still
	if e.order.isPreviewing() {
		return nil
	}
	e.catchingUp = e.catchingUp && (e.loading || len(still) < e.ctx.Parallelism())
	// With an order, the hold on event time covers the splits that remain in the queue.
	if e.done != nil && !e.awaitsGrowing() && (e.backlog <= 0 || e.order != nil) {
		e.done()
		e.done = nil
	}
	return nil
}

// assignNothing tells a reader that there is no file for it, so that it does not hold back the other readers. The
// source still holds event time, because the next file may continue the last one.
func (e *enumerator) assignNothing(subtask int) error {
	assign := func() error { return e.ctx.Assign(subtask) }
	return frontier.SendWaiting(e.ctx.Context(), frontier.ForInput, assign)
}

func (e *enumerator) Snapshot(int64) (Enumeration, error) {
	s := Enumeration{Started: e.started, Unassigned: slices.Clone(e.unassigned)}
	e.seen.store(&s, e.timeNotes()...)
	return s, nil
}

func (e *enumerator) CheckpointComplete(int64) error { return nil }
func (e *enumerator) Close() error                   { return e.release() }
