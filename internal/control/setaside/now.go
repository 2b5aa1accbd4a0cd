package setaside

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
)

// publishNow is the stage.SetAsideNow of a destination. Each record gets its own file.
func (d *destination) publishNow(ctx context.Context, c connector.CommitterContext, r stage.BadRecord) error {
	w, err := newPublishingWriter(committerAsWriter{c, ctx}, d)
	if err != nil {
		return err
	}
	if err = w.Write([]stage.BadRecord{r}, []int64{r.EventTime}); err == nil {
		err = w.Flush(ctx)
	}
	return errors.Join(err, w.Close())
}

// committerAsWriter is the connector.SinkContext of publishNow. It has the id of the sink for bad
// records, whose committer sweeps what a crash leaves staged.
type committerAsWriter struct {
	connector.CommitterContext
	ctx context.Context
}

func (c committerAsWriter) Context() context.Context        { return c.ctx }
func (c committerAsWriter) Operator() string                { return c.CommitterContext.Operator() + idSuffix }
func (committerAsWriter) Subtask() int                      { return 0 }
func (committerAsWriter) Parallelism() int                  { return 1 }
func (committerAsWriter) CheckpointInterval() time.Duration { return 0 }
func (committerAsWriter) CheckpointTimeout() time.Duration  { return 0 }

// Count drops the counters of the file sink, which are not those of the committer's sink.
func (committerAsWriter) Count(string, int64) {}
