package hybrid

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

// innerContext is the enumerator context of one member, without the typed Assign method. It is
// valid while that member is the current source.
type innerContext struct {
	outer      connector.EnumeratorContext[Split]
	ctx        context.Context // canceled by stop when the member ends
	stop       context.CancelFunc
	member     int
	began      []byte // the member's start position
	last       bool
	joined     map[int]bool
	noMoreSent map[int]bool // readers for which NoMoreSplits has been called

	calls   int // number of asynchronous calls in progress
	ended   bool
	release func() error // closes the enumerator; nil once it is closed
}

// end ends the member. It closes the member's enumerator if no asynchronous call is in progress, or
// if now is true.
func (c *innerContext) end(now bool) error {
	c.ended = true
	c.stop()
	if c.release == nil || c.calls > 0 && !now {
		return nil
	}
	release := c.release
	c.release = nil
	return release()
}

// Context hides --start-at, because each member must begin where the previous member has ended. What a
// member has resolved applies again only if it begins at the same position.
func (c *innerContext) Context() context.Context {
	return jobcontext.With(c.ctx, func(v *jobcontext.Values) {
		v.StartTime = nil
		v.Resolved = v.Resolved.Within(fmt.Sprintf("member %d at %x", c.member, c.began))
	})
}

func (c *innerContext) Logger() *slog.Logger       { return c.outer.Logger() }
func (c *innerContext) Parallelism() int           { return c.outer.Parallelism() }
func (c *innerContext) Config() connector.Config   { return c.outer.Config() }
func (c *innerContext) Count(name string, n int64) { c.outer.Count(name, n) }

func (c *innerContext) Readers() []int {
	return slices.DeleteFunc(slices.Clone(c.outer.Readers()), func(subtask int) bool { return !c.joined[subtask] })
}

func (c *innerContext) NoMoreSplits(subtask int) error {
	c.noMoreSent[subtask] = true
	if c.last {
		return c.outer.NoMoreSplits(subtask)
	}
	return c.outer.SendEvent(subtask, noMoreEvent{c.member})
}

func (c *innerContext) SendEvent(subtask int, event any) error {
	return c.outer.SendEvent(subtask, customEvent{c.member, c.began, event})
}

func (c *innerContext) SetGauge(name, split string, value int64) {
	if split != "" {
		split = fullID(c.member, split)
	}
	c.outer.SetGauge(name, split, value)
}

// CallAsync does nothing after the member has ended. It schedules each repetition itself, because a
// periodic call of the outer context could not be stopped.
func (c *innerContext) CallAsync(call func(context.Context) (any, error), handle func(any, error) error, delay, period time.Duration) {
	if c.ended {
		return
	}
	c.calls++
	c.outer.CallAsync(func(context.Context) (any, error) {
		if c.ctx.Err() != nil {
			return nil, c.ctx.Err()
		}
		return call(c.ctx)
	}, func(result any, err error) error {
		c.calls--
		if c.ended {
			return c.end(false)
		}
		if err := handle(result, err); err != nil || period <= 0 {
			return err
		}
		c.CallAsync(call, handle, period, period)
		return nil
	}, delay, 0)
}

func (c *innerContext) RunInCoordinator(fn func() error) {
	c.outer.RunInCoordinator(func() error {
		if c.ended {
			return nil
		}
		return fn()
	})
}

// typedContext encodes the splits that a member's enumerator assigns.
type typedContext[S connector.Split] struct {
	*innerContext
	codec codec.Codec[S]
}

func (c typedContext[S]) Assign(subtask int, splits ...S) error {
	if c.noMoreSent[subtask] && len(splits) > 0 {
		return fmt.Errorf("split %s is assigned to reader %d after NoMoreSplits, and may never be read", splits[0].SplitID(), subtask)
	}
	if len(splits) == 0 && !c.last {
		return awaitSwitch(c.outer, subtask)
	}
	all, err := encode(c.member, c.began, c.codec, splits)
	if err != nil {
		return err
	}
	return c.outer.Assign(subtask, all...)
}

// readerContext is the reader context of one member. It tags events and gauges with the member's
// index.
type readerContext struct {
	connector.ReaderContext
	member int
	began  []byte // the member's start position
	last   bool
}

// Context ignores the connector.Tail of all members but the last, because it would replace the earlyTail.
func (c readerContext) Context() context.Context {
	if c.last {
		return c.ReaderContext.Context()
	}
	return jobcontext.With(c.ReaderContext.Context(), func(v *jobcontext.Values) {
		v.Track = func(jobcontext.Tail) func() { return func() {} }
	})
}

func (c readerContext) RequestSplit() {
	c.ReaderContext.SendEvent(requestEvent{c.member, c.Host()})
}

func (c readerContext) SendEvent(event any) {
	c.ReaderContext.SendEvent(customEvent{c.member, c.began, event})
}

func (c readerContext) SetGauge(name, split string, value int64) {
	if split != "" {
		split = fullID(c.member, split)
	}
	c.ReaderContext.SetGauge(name, split, value)
}
