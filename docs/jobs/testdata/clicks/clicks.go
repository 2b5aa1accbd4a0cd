package clicks

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

type Click struct {
	ID, Page string
	At       time.Time
}

func (c Click) RequestID() string { return c.ID }
func (c Click) PageName() string  { return c.Page }
func (c Click) Time() time.Time   { return c.At }

type dedupe struct{ seen state.Value[bool] }

func newDedupe(r *state.Registry) *dedupe {
	return &dedupe{seen: state.ValueIn[bool](r, "seen", state.TTL(24*time.Hour))}
}

func (d *dedupe) Process(ctx *stream.Ctx[string, Click], c Click) error {
	dup, err := d.seen.Get()
	if err != nil || dup {
		return err
	}
	ctx.Emit(c)
	return d.seen.Set(true)
}

var lateClicks = stream.NewTag[Click]("late")

func perMinute(clicks stream.Stream[Click]) stream.Stream[string] {
	unique := stream.Process(stream.KeyBy(clicks, Click.RequestID), "dedupe", newDedupe)
	return stream.Aggregate(stream.KeyBy(unique, Click.PageName), "count", window.Tumbling(time.Minute),
		agg.Count[Click](), line, stream.LateTo(lateClicks))
}

func line(page string, w window.Span, n int64) string {
	return fmt.Sprintf("%s %s %d", w.StartTime().Format(time.TimeOnly), page, n)
}
