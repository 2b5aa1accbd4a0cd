package endpoint

import (
	"context"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/watermark"
)

// NewEnumerator implements stage.SourceFactory. With OrderFiles, the enumerator's context has a frontier.Order.
func (s *Source) NewEnumerator(c stage.EnumeratorContext, restored []byte) (stage.Enumerator, error) {
	strategy := newTracker(s.strategy).Strategy()
	if ctx := c.Context(); strategy.OrderFiles && !c.Config().Batch {
		c = orderingContext{c, frontier.WithOrder(ctx, func(records any, times []int64) int64 {
			return s.firstWatermark(ctx, strategy, records, times)
		})}
	}
	return s.splitSource.NewEnumerator(c, restored)
}

// firstWatermark implements frontier.Order.First.
func (s *Source) firstWatermark(ctx context.Context, strategy splittime.Strategy, records any, times []int64) int64 {
	if reflect.TypeOf(records).Elem().Elem() != s.records.Reflect {
		health.WarnOnce(ctx, "OrderFiles cannot read the times of the files, because a wrapper of the source changes the type of the records; "+
			"event time waits until all files are assigned, which takes memory; convert the records in the file's format or after the source")
		return watermark.None
	}
	vals := *s.records.SliceVariable(records)
	s.strategy.AssignAll(erased.Values[erased.Opaque](vals), times)
	return strategy.First(vals, times, time.Now().UnixMilli())
}

// orderingContext replaces the context of an enumerator.
type orderingContext struct {
	stage.EnumeratorContext
	ctx context.Context
}

func (c orderingContext) Context() context.Context { return c.ctx }
