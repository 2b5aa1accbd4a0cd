package endpoint

import (
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/watermark"
)

// NewEnumerator implements stage.SourceFactory. If the source makes watermarks, the enumerator's context has a
// frontier.Order.
func (s *Source) NewEnumerator(c stage.EnumeratorContext, restored []byte) (stage.Enumerator, error) {
	strategy := newTracker(s.strategy).Strategy()
	if ctx := c.Context(); s.strategy.Generates() && !c.Config().Batch {
		explain := sync.OnceFunc(func() {
			c.Logger().Info("event time waits until all files are assigned, because a wrapper of the source changes the type " +
				"of their records; that takes less memory if the file's format or a later operator converts them")
		})
		c = orderingContext{c, frontier.WithOrder(ctx, func(records any, times []int64) int64 {
			if reflect.TypeOf(records).Elem().Elem() != s.records.Reflect {
				explain()
				return watermark.None
			}
			return s.firstWatermark(strategy, records, times)
		})}
	}
	return s.splitSource.NewEnumerator(c, restored)
}

// firstWatermark implements frontier.Order.First.
func (s *Source) firstWatermark(strategy splittime.Strategy, records any, times []int64) int64 {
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
