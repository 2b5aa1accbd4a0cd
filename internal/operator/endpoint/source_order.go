package endpoint

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/jobcontext"
)

// NewEnumerator implements stage.SourceFactory. If the source makes watermarks, the enumerator's context has a
// frontier.Order.
func (s *Source) NewEnumerator(c stage.EnumeratorContext, restored []byte) (stage.Enumerator, error) {
	if ctx := c.Context(); s.strategy.Generates() && !c.Config().Batch {
		c = orderingContext{c, frontier.WithOrder(ctx, s.order(jobcontext.From(ctx).ForEnumerator))}
	}
	return s.splitSource.NewEnumerator(c, restored)
}

func (s *Source) order(job jobcontext.ForEnumerator) frontier.Order {
	o := frontier.Order{Records: s.records.Reflect, Strategy: s.strategy.Identity()}
	if job.DiscardLabel != "" {
		o.Strategy += " " + job.DiscardLabel
	}
	if job.FeedsEventTime {
		o.First = func(records any, times []int64) int64 { return s.firstWatermark(records, times) }
	}
	return o
}

// firstWatermark implements frontier.Order.First.
func (s *Source) firstWatermark(records any, times []int64) int64 {
	vals := *s.records.SliceVariable(records)
	s.strategy.AssignAll(vals, times)
	return s.strategy.First(vals, times, time.Now().UnixMilli())
}

// orderingContext replaces the context of an enumerator.
type orderingContext struct {
	stage.EnumeratorContext
	ctx context.Context
}

func (c orderingContext) Context() context.Context { return c.ctx }
