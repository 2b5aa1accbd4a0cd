package splitreader

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// control has the methods of a reader that mention no type parameter. The readers do not embed the
// core itself, because Go compiles every promoted method again for each type of record.
type control struct{ core *core }

// Start prepares the reader to receive splits.
func (c *control) Start() error {
	c.core.fetchers.start(c.core.ctx.Context())
	return nil
}

// NoMoreSplits records that the input ends with the current splits.
func (c *control) NoMoreSplits() error {
	c.core.noMore = true
	return nil
}

// PauseSplits pauses and resumes splits. It ignores the ids of finished splits. If a running split
// would have to wait for a paused split, it resumes all splits and returns [errors.ErrUnsupported];
// see [Pauser].
func (c *control) PauseSplits(pauseIDs, resumeIDs []string) error {
	c.core.pause(pauseIDs, resumeIDs)
	if c.core.wouldStall() {
		c.core.resumeAll()
		return errors.ErrUnsupported
	}
	return nil
}

// CaughtUp implements connector.CatchUpReporter. ok is false unless the SplitReader
// is a CatchUpReporter or is still being opened.
func (c *control) CaughtUp(split string) (at time.Time, ok bool) { return c.core.caughtUp(split) }

// HandleEvent ignores events.
func (c *control) HandleEvent(any) error { return nil }

// CheckpointComplete does nothing.
func (c *control) CheckpointComplete(int64) error { return nil }

// Close stops the fetchers, which close their SplitReaders, and waits for them up to the
// [CloseTimeout]. A reader created by [New] closes its SplitReader even if it was never started.
func (c *control) Close() error { return c.core.fetchers.close(c.core.options.closeTimeout) }

// typed has the methods of a reader that mention the type of its records or splits.
type typed[T any, S connector.Split] struct{ untyped *core }

// AddSplits adds splits to be read.
func (r *typed[T, S]) AddSplits(splits []S) error {
	added := make([]connector.Split, len(splits))
	for i, s := range splits {
		added[i] = s
	}
	return r.untyped.addSplits(added)
}

// Poll emits the next batch, or as much of it as fits into out. It returns the error of any fetcher
// that has failed.
func (r *typed[T, S]) Poll(out *connector.Output[T]) (connector.Status, error) {
	return r.untyped.poll(erased.Convert[anyOutput](out))
}

// Snapshot returns the splits that have not finished, with their positions,
// in the order they were added. The positions follow the last emitted records. The call ignores
// the checkpoint's id, changes nothing and cannot fail, so a connector.Tail can use it between polls.
func (r *typed[T, S]) Snapshot(int64) ([]S, error) { return splitsAs[S](r.untyped.snapshot()), nil }

//go:noinline
func splitsAs[S connector.Split](splits []connector.Split) []S {
	converted := make([]S, len(splits))
	for i, s := range splits {
		converted[i] = s.(S)
	}
	return converted
}

// coreOf returns a core without hooks whose fetchers use the SplitReaders that open returns.
//
//go:noinline
func coreOf[E any, S connector.Split](ctx connector.ReaderContext, open func() (SplitReader[E, S], error), m Model[S], opts []Option) *core {
	return newCore(ctx, erased.Of[E](), func() (*client, error) {
		r, err := open()
		if err != nil {
			return nil, err
		}
		return newClient[S](r, func(ctx context.Context, into *anyBatch) error {
			return r.Fetch(ctx, erased.Convert[Batch[E]](into))
		}), nil
	}, eraseModel(m), opts)
}

// splitHandler is the part of a SplitReader that does not depend on the type of its elements.
type splitHandler[S connector.Split] interface {
	HandleSplits(added []S) error
	Close() error
}

//go:noinline
func newClient[S connector.Split](r splitHandler[S], fetch func(context.Context, *anyBatch) error) *client {
	c := &client{Closer: r, fetch: fetch}
	c.handleSplits = func(added []connector.Split) error { return r.HandleSplits(splitsAs[S](added)) }
	if reporter, ok := r.(CatchUpReporter[S]); ok {
		c.caughtUp = func(s connector.Split) time.Time { return reporter.CaughtUp(s.(S)) }
	}
	return c
}

//go:noinline
func eraseModel[S connector.Split](m Model[S]) Model[connector.Split] {
	return Model[connector.Split]{keep: m.keep, name: func(s connector.Split) string { return m.name(s.(S)) }}
}
