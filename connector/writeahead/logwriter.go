package writeahead

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/storage"
)

// logWriter is the part of a Writer that needs no type parameter.
type logWriter struct {
	ctx      connector.SinkContext
	segments *segmentlog.Writer
	backlog  backlog
}

func newLogWriter(ctx connector.SinkContext, blobs storage.Blobs, c *config, format codec.Format) *logWriter {
	return &logWriter{
		ctx: ctx, segments: segmentlog.NewWriter(ctx, blobs, c.segmentBytes, format),
		backlog: backlog{blobs: blobs, record: publishedName(ctx.Lineage(), ctx.Attempt()), limit: c.maxBacklog, interval: ctx.CheckpointInterval(), log: ctx.Logger()},
	}
}

func (w *logWriter) flush(ctx context.Context) error {
	if w.segments.Flushed() {
		return nil
	}
	killpoint.Reach("precommit.flush")
	if err := w.segments.Flush(ctx); err != nil {
		return err
	}
	killpoint.Reach("precommit.flushed")
	return nil
}

func (w *logWriter) preCommit(checkpoint int64) ([]Committable, error) {
	if err := w.flush(w.ctx.Context()); err != nil || w.segments.Segments() == 0 {
		return nil, err
	}
	// The markers must be able to count the segments of all subtasks.
	if limit := (segmentlog.PositionsPerCheckpoint - 1) / w.ctx.Parallelism(); w.segments.Segments() > limit {
		return nil, connector.Fatal(fmt.Errorf("write-ahead sink: the subtask has written %d segments between two checkpoints, and the limit is %d; raise writeahead.SegmentBytes or shorten the checkpoint interval",
			w.segments.Segments(), limit))
	}
	c := Committable{w.segments.Cut(checkpoint)}
	w.backlog.add(checkpoint)
	killpoint.Reach("precommit.done")
	return []Committable{c}, nil
}
