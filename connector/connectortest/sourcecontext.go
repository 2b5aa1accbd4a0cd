package connectortest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
)

// enumeratorContext implements connector.EnumeratorContext on top of a SourceRun.
type enumeratorContext[T any, S connector.Split, E any] struct {
	run *SourceRun[T, S, E]
}

func (c enumeratorContext[T, S, E]) Context() context.Context { return c.run.ctx }
func (c enumeratorContext[T, S, E]) Logger() *slog.Logger     { return c.run.Context.Logger() }
func (c enumeratorContext[T, S, E]) Parallelism() int         { return len(c.run.readers) }

func (c enumeratorContext[T, S, E]) Readers() []int { return c.run.registered }

func (c enumeratorContext[T, S, E]) Assign(subtask int, splits ...S) error {
	rd, err := c.reader(subtask)
	if err != nil {
		return err
	}
	if rd.noMore && len(splits) > 0 {
		return fmt.Errorf("split %s is assigned to reader %d after NoMoreSplits, and may never be read", splits[0].SplitID(), subtask)
	}
	stored := make([][]byte, len(splits))
	for i, s := range splits { // round-trip through the codec, as if sent over a network
		if stored[i], err = c.run.source.SplitCodec().Append(nil, s); err != nil {
			return err
		}
	}
	own, err := c.run.decode(stored)
	if err != nil {
		return err
	}
	for _, s := range stored {
		c.run.assigned = append(c.run.assigned, assignment{subtask, s})
	}
	return c.run.addSplits(subtask, own)
}

func (c enumeratorContext[T, S, E]) NoMoreSplits(subtask int) error {
	rd, err := c.reader(subtask)
	if err != nil {
		return err
	}
	rd.idle, rd.noMore = false, true
	if c.run.observer != nil {
		c.run.observer.noMore(subtask)
	}
	return rd.reader.NoMoreSplits()
}

func (c enumeratorContext[T, S, E]) SendEvent(subtask int, event any) error {
	rd, err := c.reader(subtask)
	if err != nil {
		return err
	}
	if event, err = throughCodec(c.run.source, event); err != nil {
		return err
	}
	rd.idle = false
	return rd.reader.HandleEvent(event)
}

// throughCodec returns the event as it arrives in another process, or unchanged if the source has
// no codec for it.
func throughCodec(source, event any) (any, error) {
	c := ability.Of(source).Events
	data, err := c.AppendEvent(nil, event)
	if errors.Is(err, errors.ErrUnsupported) {
		return event, nil
	}
	if err != nil {
		return nil, fmt.Errorf("AppendEvent of a %T: %w", event, err)
	}
	decoded, err := c.DecodeEvent(data)
	if err != nil {
		return nil, fmt.Errorf("DecodeEvent of a %T: %w", event, err)
	}
	return decoded, nil
}

// reader returns the reader of a subtask, or an error if it is not registered.
func (c enumeratorContext[T, S, E]) reader(subtask int) (*sourceReader[T, S], error) {
	if c.run.observer != nil {
		if err := c.run.observer.checkGoroutine(); err != nil {
			return nil, err
		}
	}
	for _, i := range c.run.registered {
		if i == subtask {
			return c.run.readers[i], nil
		}
	}
	return nil, fmt.Errorf("reader %d is not registered: an enumerator may only address the subtasks in Readers(), and a failed reader is absent from that list until its next AddReader", subtask)
}

func (c enumeratorContext[T, S, E]) Config() connector.Config   { return c.run.Context.Config() }
func (c enumeratorContext[T, S, E]) Count(name string, n int64) { c.run.Context.Count(name, n) }
func (c enumeratorContext[T, S, E]) SetGauge(name, split string, value int64) {
	c.run.Context.SetGauge(name, split, value)
}

func (c enumeratorContext[T, S, E]) RunInCoordinator(fn func() error) { c.run.post(fn) }

func (c enumeratorContext[T, S, E]) CallAsync(call func(context.Context) (any, error), handle func(any, error) error, delay, period time.Duration) {
	c.run.calls.Go(func() {
		if !c.wait(delay) {
			return
		}
		for {
			result, err := call(c.run.ctx)
			handled := make(chan struct{})
			c.run.post(func() error { defer close(handled); return handle(result, err) })
			if period <= 0 {
				return
			}
			select {
			case <-handled:
			case <-c.run.ctx.Done():
				return
			}
			if !c.wait(period) {
				return
			}
		}
	})
}

// wait waits for d and reports whether the attempt is still running.
func (c enumeratorContext[T, S, E]) wait(d time.Duration) bool {
	if d <= 0 {
		return c.run.ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-c.run.ctx.Done():
		return false
	}
}

// readerContext implements connector.ReaderContext for one subtask of a SourceRun.
type readerContext[T any, S connector.Split, E any] struct {
	run     *SourceRun[T, S, E]
	own     *sourceReader[T, S]
	subtask int
	total   int
}

func (c readerContext[T, S, E]) Context() context.Context { return c.run.ctx }
func (c readerContext[T, S, E]) Logger() *slog.Logger     { return c.run.Context.Logger() }
func (c readerContext[T, S, E]) Subtask() int             { return c.subtask }
func (c readerContext[T, S, E]) Parallelism() int         { return c.total }

func (c readerContext[T, S, E]) Wake() {
	c.own.woken.Store(true)
	select {
	case c.run.wake <- struct{}{}:
	default:
	}
}

func (c readerContext[T, S, E]) RequestSplit() {
	c.postIfAlive(func() error {
		if c.own.noMore { // NoMoreSplits has already answered the request
			return nil
		}
		return c.run.enumerator.HandleSplitRequest(c.subtask, c.Host())
	})
}

func (c readerContext[T, S, E]) SendEvent(event any) {
	event, err := throughCodec(c.run.source, event)
	c.postIfAlive(func() error {
		if err != nil {
			return err
		}
		return c.run.enumerator.HandleSourceEvent(c.subtask, event)
	})
}

// postIfAlive queues f, which runs unless the reader has failed in the meantime.
func (c readerContext[T, S, E]) postIfAlive(f func() error) {
	c.run.post(func() error {
		if c.run.readers[c.subtask] != c.own {
			return nil
		}
		return f()
	})
}

func (c readerContext[T, S, E]) Count(name string, n int64) { c.run.Context.Count(name, n) }
func (c readerContext[T, S, E]) SetGauge(name, split string, value int64) {
	c.run.Context.SetGauge(name, split, value)
}
func (c readerContext[T, S, E]) Config() connector.Config { return c.run.Context.Config() }
func (c readerContext[T, S, E]) Host() string             { return c.run.Context.host(c.subtask) }
