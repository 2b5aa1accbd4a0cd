package file

import (
	"context"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/jobcontext"
)

// reader requests a split only when it has no split, because a split that waits unread would hold
// back event time.
type reader[T any] struct {
	*splitreader.Reader[T, Split]
	ctx  connector.ReaderContext
	stop context.CancelFunc // interrupts the read in progress
	// awaitBatch is that field of jobcontext.Values.
	awaitBatch func()
	splits     int
	asked      bool
	noMore     bool
	// loaded is true once the enumerator has had no file for the reader.
	loaded bool
}

func newReader[T any](ctx connector.ReaderContext, c *sourceConfig, f Format[T]) *reader[T] {
	reading, stop := context.WithCancel(ctx.Context())
	fetcher := &fetcher[T]{
		ctx: reading, config: c, format: f, counter: ctx, log: ctx.Logger(), send: ctx.SendEvent,
		paused: map[string]bool{}, warning: splitreader.PanicWarning{Log: ctx.Logger()},
	}
	fetcher.storage, fetcher.release = c.connect()
	return &reader[T]{Reader: splitreader.New[T, Split](ctx, fetcher), ctx: ctx, stop: stop, awaitBatch: jobcontext.From(reading).AwaitBatch}
}

func (r *reader[T]) AddSplits(splits []Split) error {
	if len(splits) > 0 {
		r.splits, r.asked = r.splits+len(splits), false
	} else {
		r.loaded = true
	}
	return r.Reader.AddSplits(splits)
}

func (r *reader[T]) NoMoreSplits() error {
	r.noMore = true
	return r.Reader.NoMoreSplits()
}

func (r *reader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	status, err := r.Reader.Poll(out)
	r.splits -= len(out.FinishedSplits())
	if r.splits > 0 && status == connector.Nothing { // Otherwise, which records are late would depend on the speed of the storage.
		r.awaitBatch()
	}
	if r.splits == 0 && !r.asked && !r.noMore && err == nil {
		r.asked = true
		r.ctx.RequestSplit()
	}
	return status, err
}

// CaughtUp implements connector.CatchUpReporter. A split has something to read until
// it is finished, however slow the storage or the format is, and a reader without
// a split is idle only when the enumerator has none for it.
func (r *reader[T]) CaughtUp(string) (time.Time, bool) { return time.Time{}, true }

// InitialBacklog implements connector.LoadReporter.
func (r *reader[T]) InitialBacklog() (records int64, ok bool) {
	if r.loaded && r.splits == 0 { // The answer to a request may follow the return of a restored split.
		return 0, true
	}
	return -1, true
}

func (r *reader[T]) Close() error {
	r.stop()
	return r.Reader.Close()
}
