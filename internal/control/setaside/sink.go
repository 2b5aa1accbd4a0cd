package setaside

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

const (
	// publishDelay is the time for which an at-least-once writer collects lines for one file.
	publishDelay = time.Second
	// closeTimeout is the time that such a writer has for its last file after the attempt has ended.
	closeTimeout = 5 * time.Second
)

// destination is a directory or a URL with its file sink.
type destination struct {
	// name is the absolute path, or the URL without its parameters.
	name, parameters string
	files            *filesink.Sink[string]
}

func newDestination(dir string, schemes []storage.Scheme) (*destination, error) {
	dir, err := location.NewOpener(schemes...).Check(dir)
	if err != nil {
		return nil, err
	}
	d, to := &destination{name: dir}, filesink.Local(dir)
	if location.IsURL(dir) {
		d.name, d.parameters, _ = strings.Cut(dir, "?")
		scheme, _, _ := strings.Cut(dir, "://")
		for _, s := range schemes {
			if slices.Contains(s.Schemes(), scheme) {
				to = filesink.Remote(s, dir)
			}
		}
	}
	d.files = filesink.New[string](to, jsonLines{filesink.Lines()})
	return d, nil
}

// jsonLines is the format of lines that are already JSON.
type jsonLines struct{ filesink.Format[string] }

func (jsonLines) Extension() string { return ".jsonl" }

// sink implements connector.Sink.
type sink struct {
	Options
	// to is nil if the key was removed. Such a sink only commits.
	to *destination
}

func (s *sink) Delivery() connector.Delivery {
	if s.ExactlyOnce {
		return connector.ExactlyOnce
	}
	return connector.AtLeastOnce
}

// StagingDirs forwards the method of the file sink if the committer publishes the files.
func (s *sink) StagingDirs() []string {
	if s.to == nil || !s.ExactlyOnce {
		return nil
	}
	return s.to.files.StagingDirs()
}

func (s *sink) CommittableCodec() codec.Codec[committable] { return committableCodec{} }

func (s *sink) NewWriter(ctx connector.SinkContext) (connector.Writer[stage.BadRecord, committable], error) {
	if !s.ExactlyOnce {
		return newPublishingWriter(ctx, s.to)
	}
	files, err := s.to.files.NewWriter(ctx)
	return &writer{files, ctx.Job(), s.to}, err
}

// writer stages lines, which the committer publishes.
type writer struct {
	connector.Writer[string, filesink.Committable]
	job string
	to  *destination
}

func (w *writer) Write(records []stage.BadRecord, times []int64) error {
	lines := make([]string, len(records))
	for i, r := range records {
		var err error
		if lines[i], err = encodeLine(w.job, r); err != nil {
			return err
		}
	}
	return w.Writer.Write(lines, times)
}

func (w *writer) PreCommit(int64) ([]committable, error) {
	// Files without a checkpoint get no commit note. Repeated bad records are no reason to refuse a start.
	files, err := w.Writer.PreCommit(0)
	var cs []committable
	for _, f := range files {
		cs = append(cs, committable{dir: w.to.name, hasParameters: w.to.parameters != "", file: f})
	}
	return cs, err
}

// publishingWriter is the at-least-once writer. It commits its own files at each flush.
type publishingWriter struct {
	writer
	committer connector.Committer[filesink.Committable]
	// ctx outlives the attempt by closeTimeout: without checkpoints, no restart may read the last
	// records again.
	ctx     context.Context
	release func()
	// failed is true if the open file may be incomplete.
	failed bool
}

// publishingContext is the context of both the file writer and the committer of a publishingWriter.
type publishingContext struct {
	connector.SinkContext
	ctx context.Context
}

func (c publishingContext) Context() context.Context                { return c.ctx }
func (publishingContext) FormerLineages() []connector.FormerLineage { return nil }

func newPublishingWriter(c connector.SinkContext, to *destination) (*publishingWriter, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.Context()))
	stop := context.AfterFunc(c.Context(), func() { time.AfterFunc(closeTimeout, cancel) })
	w := &publishingWriter{writer: writer{job: c.Job(), to: to}, ctx: ctx, release: func() { stop(); cancel() }}
	var err error
	if w.committer, err = to.files.NewCommitter(publishingContext{c, ctx}); err == nil {
		if w.Writer, err = to.files.NewWriter(publishingContext{c, ctx}); err == nil {
			return w, nil
		}
		err = errors.Join(err, w.committer.Close())
	}
	w.release()
	return nil, err
}

// FlushDelay implements connector.TimedFlusher.
func (*publishingWriter) FlushDelay() time.Duration { return publishDelay }

func (w *publishingWriter) Write(records []stage.BadRecord, times []int64) error {
	err := w.writer.Write(records, times)
	w.failed = w.failed || err != nil
	return err
}

func (w *publishingWriter) Flush(context.Context) error {
	if err := w.Writer.Flush(w.ctx); err != nil {
		w.failed = true
		return err
	}
	files, err := w.Writer.PreCommit(0)
	if err != nil {
		return err
	}
	return w.committer.Commit(w.ctx, files)
}

func (w *publishingWriter) Close() (err error) {
	defer w.release()
	if !w.failed {
		defer time.AfterFunc(closeTimeout, w.release).Stop()
		if err = w.Flush(w.ctx); err != nil {
			err = fmt.Errorf("publish the last bad records: %w", err)
		}
	}
	return errors.Join(err, w.Writer.Close(), w.committer.Close())
}
