package writeahead

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/storage"
)

const retainedVersion = 1

// retainedRecord describes a checkpoint whose segments stay in the log after they are published. It is
// stored before the checkpoint's first batch, so a crash cannot leave a published batch without it.
type retainedRecord struct {
	Version int `json:"version"`
	// Previous is the marker that the first batch replaces. It links the records, because the ids of
	// checkpoints that have output are not consecutive.
	Previous     Marker            `json:"previous"`
	Time         time.Time         `json:"time"`
	Committables []segmentlog.Part `json:"committables"`
}

// retainedCheckpoint is a retainedRecord in memory.
type retainedCheckpoint struct {
	checkpointLog
	previous Marker
	// since is the time from which the retention counts.
	since time.Time
}

// retention holds the retained checkpoints, in the order of their ids.
type retention struct {
	checkpoints    []*retainedCheckpoint
	loaded, warned bool
}

func (r *retention) find(lineage string, checkpoint int64) *retainedCheckpoint {
	for _, kept := range slices.Backward(r.checkpoints) {
		if kept.first.Checkpoint == checkpoint && kept.first.Lineage == lineage {
			return kept
		}
	}
	return nil
}

// published starts the retention of a checkpoint, if the checkpoint is retained.
func (r *retention) published(log *checkpointLog) {
	if kept := r.find(log.first.Lineage, log.first.Checkpoint); kept != nil {
		kept.since = time.Now()
	}
}

// files returns the names of the retained records and segments of a lineage.
func (r *retention) files(lineage string) map[string]bool {
	names := map[string]bool{}
	for _, kept := range r.checkpoints {
		if kept.first.Lineage == lineage {
			names[kept.retainedName()] = true
			for _, s := range kept.segments {
				names[s.Name] = true
			}
		}
	}
	return names
}

func (l *checkpointLog) retainedName() string {
	return fmt.Sprintf("%s%s-%d", retainedDir, segmentlog.AttemptName(l.first.Lineage, l.first.Attempt), l.first.Checkpoint)
}

func (l *checkpointLog) size() (bytes int64) {
	for _, s := range l.segments {
		bytes += s.Size
	}
	return bytes
}

func decodeRetained(data []byte) (*retainedCheckpoint, error) {
	var r retainedRecord
	if err := newer.Unmarshal(data, retainedVersion, &r); err != nil {
		return nil, err
	}
	var committables []Committable
	for _, stored := range r.Committables {
		if err := stored.Validate(); err != nil {
			return nil, err
		}
		committables = append(committables, Committable{stored})
	}
	logs := groupByCheckpoint(committables)
	if len(logs) != 1 || r.Previous < 0 || r.Previous.Checkpoint() >= logs[0].first.Checkpoint {
		return nil, errors.New("it does not describe one checkpoint after its previous marker")
	}
	return &retainedCheckpoint{logs[0], r.Previous, r.Time}, nil
}

func listNames(ctx context.Context, blobs storage.Blobs, dir string) (names []string, err error) {
	err = blobs.List(ctx, dir, func(name string, _ int64) error {
		names = append(names, name)
		return nil
	})
	return names, err
}

// loadRetained reads the retained records that are not in memory.
func (c *committer) loadRetained(ctx context.Context) error {
	r := &c.retention
	if !c.config.retains() || r.loaded {
		return nil
	}
	names, err := listNames(ctx, c.blobs, retainedDir)
	if err != nil {
		return fmt.Errorf("list the retained part of the write-ahead log: %w", err)
	}
	known := r.files(c.ctx.Lineage())
	var added []*retainedCheckpoint
	err = concurrent.InOrder(ctx, concurrent.Window[string]{Items: storage.MaxRequests}, slices.DeleteFunc(names, func(name string) bool { return known[name] }),
		c.blobs.Get, func(name string, data []byte, err error) error {
			if errors.Is(err, storage.ErrNotFound) {
				return nil
			}
			if err != nil {
				return fmt.Errorf("read the retained part of the write-ahead log: %w", err)
			}
			kept, err := decodeRetained(data)
			if err != nil {
				return connector.Fatal(fmt.Errorf("cannot read %s: %w", segmentlog.Location(c.blobs, name), newer.OrAdvise(err, "delete the file if it is corrupt")))
			}
			added = append(added, kept)
			return nil
		})
	if err != nil {
		return err
	}
	byID := func(a, b *retainedCheckpoint) int { return cmp.Compare(a.first.Checkpoint, b.first.Checkpoint) }
	slices.SortFunc(added, byID)
	// A checkpoint may be published long after its record is written, but not after the next record.
	next := time.Now()
	for _, kept := range slices.Backward(added) {
		kept.since, next = next, kept.since
	}
	r.checkpoints, r.loaded = append(r.checkpoints, added...), true
	slices.SortFunc(r.checkpoints, byID)
	return nil
}

// retain stores the retained record of a checkpoint if its first batch follows the marker.
func (c *committer) retain(ctx context.Context, log *checkpointLog, marker Marker) error {
	kept := c.retention.find(log.first.Lineage, log.first.Checkpoint)
	if !c.config.retains() || log.published(marker) > 0 || kept != nil && kept.previous == marker {
		return nil
	}
	record := retainedRecord{retainedVersion, marker, time.Now().UTC(), log.committables}
	if err := c.blobs.Put(ctx, log.retainedName(), func(w io.Writer) error { return json.NewEncoder(w).Encode(record) }); err != nil {
		return fmt.Errorf("record the retained part of the write-ahead log: %w", err)
	}
	if kept == nil {
		kept = &retainedCheckpoint{checkpointLog: *log, since: record.Time}
		c.retention.checkpoints = append(c.retention.checkpoints, kept)
	}
	kept.previous = marker
	return nil
}

// expire deletes the oldest published checkpoints of the attempt's lineage that exceed the limits. The
// caller has just confirmed the marker, so an outage does not use up the retention.
func (c *committer) expire(ctx context.Context) {
	r, cur := &c.retention, c.cursor(c.ctx.Lineage())
	var bytes int64
	var expired []string
	for i, kept := range slices.Backward(r.checkpoints) {
		if kept.first.Lineage != cur.key.Lineage || kept.published(cur.marker) < len(kept.segments) {
			continue
		}
		bytes += kept.size()
		age := time.Since(kept.since)
		if age < c.config.retainTime && bytes <= c.config.retainBytes {
			continue
		}
		if age < c.config.retainTime && !r.warned {
			r.warned = true
			c.ctx.Logger().Warn("the size limit of writeahead.Retain deletes published records before their time; raise it to cover the lag of the destination's replicas",
				"age", age, "max_bytes", c.config.retainBytes)
		}
		expired, r.checkpoints[i] = append(append(expired, kept.retainedName()), namesOf(kept.segments)...), nil
	}
	r.checkpoints = slices.DeleteFunc(r.checkpoints, func(kept *retainedCheckpoint) bool { return kept == nil })
	c.deletePublished(ctx, expired)
}

// between returns the retained parts of the log that have moved the marker from one value to a higher
// value, or nil if a part is not retained.
func (r *retention) between(lineage string, from, to Marker) (logs []checkpointLog) {
	for to > from {
		kept := r.find(lineage, to.Checkpoint())
		if kept == nil || to > markerAt(to.Checkpoint(), len(kept.segments)) {
			return nil
		}
		logs = append(logs, checkpointLog{first: kept.first, segments: kept.segments[:kept.published(to)]})
		if from.Checkpoint() == to.Checkpoint() {
			break
		}
		if to = kept.previous; to < from {
			return nil // This job has never left the marker at from.
		}
	}
	slices.Reverse(logs)
	return logs
}

// republish publishes again what the destination has lost, if all of it is retained, and returns the
// destination's marker. cur.marker and the published records never go backwards, so the next try or the
// next attempt continues after a failure.
func (c *committer) republish(ctx context.Context, cur *cursor, stored Marker, progress func()) (Marker, error) {
	logs := c.retention.between(cur.key.Lineage, stored, cur.marker)
	if logs == nil {
		return stored, nil
	}
	present, err := listNames(ctx, c.blobs, logDir)
	if err != nil {
		return 0, fmt.Errorf("list the write-ahead log: %w", err)
	}
	slices.Sort(present)
	var records int64
	for _, log := range logs {
		for _, s := range log.segments[log.published(stored):] {
			if _, ok := slices.BinarySearch(present, s.Name); !ok {
				return stored, nil
			}
			records += s.Records
		}
	}
	c.ctx.Logger().Warn("the destination has lost published records, as after an asynchronous failover; publishing them again from the write-ahead log",
		"marker", cur.key.String(), "from", stored, "to", cur.marker, "records", records)
	for _, log := range logs {
		for batch := c.nextBatch(cur.key, stored, &log); batch != nil; batch = c.nextBatch(cur.key, stored, &log) {
			batch.progress = progress
			switch err := c.destination.publish(ctx, batch); {
			case errors.Is(batch.readErr, segmentlog.ErrLost):
				c.ctx.Logger().Warn("cannot publish the lost records again", "error", batch.readErr)
				return stored, nil
			case err != nil:
				return 0, err
			case !batch.complete:
				return 0, batch.incomplete()
			}
			stored = batch.marker
			c.ctx.Count("recordsRepublished", batch.records())
			connector.ReportProgress(ctx)
		}
		c.retention.published(&log)
	}
	return stored, nil
}
