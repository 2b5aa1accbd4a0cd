package writeahead

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/contract/prior"
	"github.com/weirstream/weir/internal/storage"
)

// destination is a Publisher without its type parameter. open may be called repeatedly.
type destination interface {
	open(ctx context.Context) error
	marker(ctx context.Context, key Key) (Marker, error)
	publish(ctx context.Context, r *batchReader) error
	// divisible reports whether MaxBatchBytes applies. The destination must be open.
	divisible() bool
	// finder returns the publisher if it can list the output of a job. The destination must be open.
	finder() (prior.Finder, bool)
	close() error
}

// committer publishes the log. For each batch it publishes, records the marker and deletes the
// segments, in this order. A segment is therefore deleted only after the marker has passed it.
type committer struct {
	ctx         connector.CommitterContext
	config      *config
	blobs       storage.Blobs
	destination destination
	// firstCheckpoint is the lowest checkpoint id of this attempt.
	firstCheckpoint int64
	// cursors holds the state of each lineage's marker. An attempt publishes the records of another
	// lineage only if the job's directory was moved or copied.
	cursors map[string]*cursor
	// checked is true once a sweep has checked the marker.
	checked   bool
	retention retention
}

func newCommitter(ctx connector.CommitterContext, c *config, d destination) *committer {
	return &committer{
		ctx: ctx, config: c, blobs: ctx.SinkStorage(), destination: d, firstCheckpoint: ctx.FirstCheckpoint(),
		cursors: map[string]*cursor{},
	}
}

// checkpointLog is the output of all subtasks between two barriers. The engine passes the
// committables of a checkpoint together and in the order of the subtasks, so the segments have the
// same order in every attempt.
type checkpointLog struct {
	// first is the first committable. The others agree with it in checkpoint and lineage.
	first        segmentlog.Part
	committables []segmentlog.Part
	segments     []logSegment
}

// logSegment is a segment of a checkpointLog.
type logSegment struct {
	segmentlog.File
	format codec.Format
	// committable is the index of the committable that lists the segment.
	committable int
}

func groupByCheckpoint(committables []Committable) (logs []checkpointLog) {
	for i, c := range committables {
		if n := len(logs); n == 0 || logs[n-1].first.Checkpoint != c.stored.Checkpoint {
			logs = append(logs, checkpointLog{first: c.stored})
		}
		log := &logs[len(logs)-1]
		log.committables = append(log.committables, c.stored)
		for _, f := range c.stored.Files() {
			log.segments = append(log.segments, logSegment{f, c.stored.Format, i})
		}
	}
	return logs
}

// published returns the number of the checkpoint's segments that precede the marker m.
func (l *checkpointLog) published(m Marker) int {
	return int(min(max(m-markerAt(l.first.Checkpoint, 0), 0), Marker(len(l.segments))))
}

// Commit implements connector.Committer.
func (c *committer) Commit(ctx context.Context, committables []Committable) error {
	if err := c.destination.open(ctx); err != nil {
		return err
	}
	for _, log := range groupByCheckpoint(committables) {
		cur := c.cursor(log.first.Lineage)
		cur.mixedFormats = cur.mixedFormats || slices.ContainsFunc(log.segments, func(s logSegment) bool { return s.format != log.first.Format })
		err := c.publishCheckpoint(ctx, cur, &log)
		if errors.Is(err, segmentlog.ErrLost) {
			return c.lostFrom(&log, cur.marker, len(committables), err)
		}
		if err != nil {
			return fmt.Errorf("publish checkpoint %d: %w", log.first.Checkpoint, err)
		}
		c.retention.published(&log)
		c.expire(ctx)
	}
	return nil
}

// publishCheckpoint publishes the segments of a checkpoint that the marker has not passed.
func (c *committer) publishCheckpoint(ctx context.Context, cur *cursor, log *checkpointLog) error {
	for deleted := 0; deleted < len(log.segments); {
		if err := segmentlog.RetryWatched(ctx, "publishing the write-ahead log", func(progress func()) error { return c.publishNext(ctx, cur, log, progress) }); err != nil {
			return err
		}
		killpoint.Reach("commit.sent")
		published := log.published(cur.marker)
		if published == len(log.segments) {
			cur.checkpoint = max(cur.checkpoint, log.first.Checkpoint)
		}
		err := segmentlog.RetryStorage(ctx, "recording the progress of the write-ahead log", func() error { return c.record(ctx, cur) })
		if err != nil {
			return err
		}
		killpoint.Reach("writeahead.recorded")
		if !c.config.retains() {
			c.deletePublished(ctx, namesOf(log.segments[deleted:published]))
		}
		deleted = published
	}
	return nil
}

// publishNext makes one try to publish the next batch of a checkpoint, if there is one.
func (c *committer) publishNext(ctx context.Context, cur *cursor, log *checkpointLog, progress func()) error {
	if err := c.refresh(ctx, cur, progress); err != nil {
		return err
	}
	batch := c.nextBatch(cur.key, cur.marker, log)
	if batch == nil {
		return nil
	}
	if err := c.retain(ctx, log, cur.marker); err != nil {
		return err
	}
	position := batch.marker - Marker(len(batch.segments))
	batch.progress = func() {
		progress()
		if position = min(position+1, batch.marker); position > cur.read {
			cur.read = position
			connector.ReportProgress(ctx)
		}
	}
	cur.tried, cur.current = max(cur.tried, batch.marker), false
	killpoint.Reach("commit.send")
	err := c.destination.publish(ctx, batch)
	switch {
	case errors.Is(batch.readErr, segmentlog.ErrLost) && (err != nil || !batch.complete):
		// Another attempt may have published the batch and deleted its segments.
		if err := c.refresh(ctx, cur, progress); err != nil || cur.marker > batch.previous {
			return err
		}
		return batch.readErr
	case err != nil:
		return err
	case !batch.complete:
		return batch.incomplete()
	}
	cur.marker, cur.current = batch.marker, true
	c.ctx.Count("recordsPublished", batch.records())
	return nil
}

// nextBatch returns the batch that follows the marker, or nil if the checkpoint is published.
func (c *committer) nextBatch(key Key, marker Marker, log *checkpointLog) *batchReader {
	from := log.published(marker)
	if from == len(log.segments) {
		return nil
	}
	limited := c.config.maxBatchBytes > 0 && c.destination.divisible()
	to, size := from+1, log.segments[from].PlainSize()
	for ; to < len(log.segments); to++ {
		size += log.segments[to].PlainSize()
		// The formats of subtasks can differ if their codecs depend on the destination.
		if limited && size > c.config.maxBatchBytes || log.segments[to].format != log.segments[from].format {
			break
		}
	}
	return &batchReader{
		blobs: c.blobs, key: key, previous: marker, marker: markerAt(log.first.Checkpoint, to),
		format: log.segments[from].format, segments: log.segments[from:to],
	}
}

func filesOf(segments []logSegment) (files []segmentlog.File) {
	for _, s := range segments {
		files = append(files, s.File)
	}
	return files
}

func namesOf(segments []logSegment) (names []string) {
	for _, s := range segments {
		names = append(names, s.Name)
	}
	return names
}

func (c *committer) deletePublished(ctx context.Context, names []string) {
	err := concurrent.Each(ctx, storage.MaxRequests, names, c.blobs.Delete)
	if err != nil && ctx.Err() == nil {
		c.ctx.Logger().Warn("cannot delete published segments of the write-ahead log; the next attempt deletes them", "error", err)
	}
}

// lostFrom reports the committables from the marker on as lost. The committables after a lost
// segment are not published either: the marker would pass the lost segment, and the next attempt
// would take it for published.
func (c *committer) lostFrom(log *checkpointLog, m Marker, committables int, cause error) error {
	next := log.published(m)
	first := log.segments[next].committable
	var errs []error
	for i := first; i < committables; i++ {
		outcome, reason := connector.ErrTransactionLost, "it is published together with or after a lost part of the log"
		if i == first {
			reason = cause.Error() + "; restore the file from a backup to publish the log"
		}
		// A destination without transactions may have received any part of the checkpoint.
		sent := c.config.markerless && i <= log.segments[len(log.segments)-1].committable
		if sent || next > 0 && log.segments[next-1].committable == i {
			outcome = connector.ErrTransactionUnknown
		}
		errs = append(errs, &connector.CommitError{Index: i, Err: fmt.Errorf("%w: %s", outcome, reason)})
	}
	return errors.Join(errs...)
}

// Close implements connector.Committer.
func (c *committer) Close() error { return c.destination.close() }
