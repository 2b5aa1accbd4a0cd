package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/internal/decodelimit"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/redact"
)

// batchRecords is the maximum number of records in a batch.
const batchRecords = 1024

// fetcher implements splitreader.SplitReader. It reads its splits one after the other.
type fetcher[T any] struct {
	ctx     context.Context // ends with the reader, not with a fetch
	config  *sourceConfig
	format  Format[T]
	counter connector.Counter
	log     *slog.Logger
	// send is ReaderContext.SendEvent.
	send func(event any)
	// storage is released by Close.
	storage Storage
	release func() error

	splits []*activeSplit[T]
	paused map[string]bool
	limit  decodelimit.Limit
	// batch is the batch of the current fetch.
	batch *splitreader.Batch[T]

	warning splitreader.PanicWarning
	// warned holds the messages of Part.Warn that have been logged.
	warned map[string]bool
}

// activeSplit is a split together with its RecordReader, which is nil until the split is opened.
type activeSplit[T any] struct {
	Split
	id      string
	records RecordReader[T]
	storage *pinned
	// begun is true once records of the split may have been emitted, in this attempt or an earlier one.
	begun bool
}

func (f *fetcher[T]) HandleSplits(added []Split) error {
	for _, s := range added {
		f.splits = append(f.splits, &activeSplit[T]{Split: s, id: s.SplitID(), storage: pin(f.storage, s.Info), begun: s.Next != Begin})
	}
	return nil
}

func (f *fetcher[T]) PauseSplits(pause, resume []string) {
	for _, id := range pause {
		f.paused[id] = true
	}
	for _, id := range resume {
		delete(f.paused, id)
	}
}

// next returns the split to read, or nil if all splits are paused.
func (f *fetcher[T]) next() *activeSplit[T] {
	for _, r := range f.splits {
		if !f.paused[r.id] {
			return r
		}
	}
	return nil
}

func (f *fetcher[T]) Fetch(ctx context.Context, into *splitreader.Batch[T]) error {
	r := f.next()
	if r == nil {
		<-ctx.Done()
		return ctx.Err()
	}
	f.batch = into
	err := f.read(r, into)
	switch {
	case err == nil:
		r.begun = true
		return nil
	case f.ctx.Err() != nil:
		return f.ctx.Err()
	case errors.Is(err, fs.ErrNotExist) && f.config.skipVanished:
		f.log.Warn("file source skips the rest of a file that no longer exists", "file", r.Path, "position", r.Next)
		f.counter.Count("filesVanished", 1)
		f.send(vanished{r.Info})
		*into = splitreader.Batch[T]{Vals: into.Vals[:0], Times: into.Times[:0], Ends: into.Ends[:0]}
		return f.finish(r, into)
	}
	return f.explain(r, err)
}

// read reads the next records of a split into the batch.
func (f *fetcher[T]) read(r *activeSplit[T], into *splitreader.Batch[T]) (err error) {
	defer recoverAs(&err)
	if r.records == nil {
		if err := f.unchanged(r); err != nil {
			return err
		}
		if r.records, err = f.format.Open(f.part(r)); err != nil {
			return err
		}
	}
	into.Split = r.id
	began := time.Now()
	err = r.records.Read(into, f.limit.Next(batchRecords))
	f.limit.Observe(len(into.Vals), time.Since(began))
	if errors.Is(err, io.EOF) {
		// A file that changed may have been truncated, so its last records are not emitted. A file
		// that was deleted in the meantime has been read completely.
		if err := f.unchanged(r); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return f.finish(r, into)
	}
	return err
}

// unchanged returns a ChangedError if the file has changed since its discovery, or a restartError if the next attempt may
// read the new content.
func (f *fetcher[T]) unchanged(r *activeSplit[T]) error {
	now, err := f.storage.Stat(f.ctx, r.Path)
	if err != nil {
		return err
	}
	if sameVersion(now, r.Info) {
		return nil
	}
	return f.restartIfUseful(r, &ChangedError{r.Info, now})
}

// restartIfUseful turns a change into a restartError if the next attempt may be able to continue.
func (f *fetcher[T]) restartIfUseful(r *activeSplit[T], changed *ChangedError) error {
	if !r.begun {
		return restartError{changed}
	}
	// A bucket's tag can show a change that the next attempt does not see, so it would continue in the new content.
	isListed := !sameVersion(changed.Found, changed.Now)
	// A watching source can find out that the file was only touched, or renamed and replaced.
	if isListed && (f.config.reread || f.config.every > 0) {
		return restartError{changed}
	}
	return changed
}

// explain wraps an error from reading a split. It first checks whether the file has changed, which
// may be why it ended early.
func (f *fetcher[T]) explain(r *activeSplit[T], err error) error {
	if changed := r.storage.changed.Load(); changed != nil {
		return f.restartIfUseful(r, changed)
	}
	var changed *ChangedError
	var bad *UndecodableError
	if errors.As(err, &changed) || errors.As(err, &bad) {
		return err
	}
	if cerr := f.unchanged(r); errors.As(cerr, &changed) {
		return cerr
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = removed(err)
	}
	return &ReadError{r.Path, err}
}

// part returns the Part that the format reads for a split.
func (f *fetcher[T]) part(r *activeSplit[T]) *Part {
	p := NewPart(f.ctx, r.storage, r.Split, f.config.compression)
	p.warning = &f.warning
	p.charset = f.config.charset
	p.warn = func(message string) { f.warnOnce(message, p.Path) }
	failing := p.undecodable
	p.undecodable = func(at recordStart, raw []byte, err error) error {
		switch {
		case errors.Is(err, codec.ErrUnavailable):
			return fmt.Errorf("decode the record at %s: %w", at, err)
		case badrecord.SetsAside(f.ctx, err, f.config.undecodable != nil):
			f.counter.Count("recordsUndecodable", 1)
			f.batch.SetAside(connector.BadRecord{Data: raw, Position: fmt.Sprintf("position %d", at.position), EventTime: connector.NoTimestamp, Err: err})
			return nil
		case badrecord.IsPanic(err):
			return badrecord.WithRemedy(f.ctx, fmt.Errorf("decode the record at %s: %w", at, err))
		case f.config.undecodable != nil:
			bad := Undecodable{Path: p.Path, Position: at.position, Line: at.line, Raw: slices.Clone(raw), Err: err}
			if err := f.config.undecodable(bad); err != nil {
				return fmt.Errorf("the file.OnUndecodable handler failed at %s: %w", at, redact.AboutRecord(err))
			}
		case !f.config.skip:
			return badrecord.WithRemedy(f.ctx, failing(at, raw, err))
		}
		f.counter.Count("recordsUndecodable", 1)
		connector.ReportSkipped(f.counter, 1, fmt.Sprintf("%s at %s", p.Path, at), err)
		return nil
	}
	return p
}

func (f *fetcher[T]) warnOnce(message, path string) {
	if f.warned[message] {
		return
	}
	if f.warned == nil {
		f.warned = map[string]bool{}
	}
	f.warned[message] = true
	f.log.Warn(message, "file", path)
}

// finish marks the batch as the last of its split, and closes the split.
func (f *fetcher[T]) finish(r *activeSplit[T], into *splitreader.Batch[T]) error {
	into.Split, into.Finished = r.id, true
	f.splits = slices.DeleteFunc(f.splits, func(s *activeSplit[T]) bool { return s == r })
	delete(f.paused, r.id)
	if r.records == nil {
		return nil
	}
	return r.records.Close()
}

func (f *fetcher[T]) Close() error {
	var err error
	for _, r := range f.splits {
		if r.records != nil {
			err = errors.Join(err, r.records.Close())
		}
	}
	f.splits = nil
	return errors.Join(err, f.release())
}
