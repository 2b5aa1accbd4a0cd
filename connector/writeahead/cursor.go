package writeahead

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/storage"
)

// cursor is what a committer knows about one marker.
type cursor struct {
	key Key
	// marker is the highest marker that the destination is known to have held.
	marker Marker
	// loaded is true once marker includes the published records of other attempts.
	loaded bool
	// current is true if the destination still holds marker, as far as this attempt can know.
	current bool
	// tried is the highest marker that this attempt has passed to the publisher.
	tried Marker
	// read is the furthest position that the publisher has read. Reading a segment again is not progress.
	read Marker
	// checkpoint is the newest checkpoint that this attempt has published completely.
	checkpoint int64
	// mixedFormats is true if the formats of the subtasks have divided a checkpoint into batches.
	mixedFormats bool
	// written holds the time of the last write to each slot of the published record.
	written [publishedSlots]time.Time
}

func (c *committer) cursor(lineage string) *cursor {
	cur := c.cursors[lineage]
	if cur == nil {
		cur = &cursor{key: Key{Lineage: lineage, Operator: c.ctx.Operator()}}
		c.cursors[lineage] = cur
	}
	return cur
}

// refresh reads the marker unless it is current, and checks that the job can continue from it. It
// publishes again what the destination has lost, if that is retained.
func (c *committer) refresh(ctx context.Context, cur *cursor, progress func()) error {
	if cur.current {
		return nil
	}
	// The records are read before the marker, so they are never ahead of an intact marker.
	if !cur.loaded || c.config.markerless {
		records, err := highestPublished(ctx, c.blobs)
		if err != nil {
			return fmt.Errorf("read the progress of the write-ahead log: %w", err)
		}
		cur.marker = max(cur.marker, records[cur.key.Lineage])
		cur.loaded = true
	}
	if err := c.loadRetained(ctx); err != nil {
		return err
	}
	stored := cur.marker
	if !c.config.markerless {
		var err error
		if stored, err = c.destination.marker(ctx, cur.key); err != nil {
			return fmt.Errorf("read the marker %s: %w", cur.key, err)
		}
		if stored, err = c.republish(ctx, cur, stored, progress); err != nil {
			return err
		}
	}
	if err := c.checkMarker(cur, stored); err != nil {
		return connector.Fatal(err)
	}
	cur.marker, cur.current = stored, true
	return nil
}

// checkMarker returns an error if continuing from the stored marker would leave a gap in the output.
func (c *committer) checkMarker(cur *cursor, stored Marker) error {
	if stored < cur.marker {
		complete := stored.Checkpoint()
		if c.config.maxBatchBytes > 0 || cur.mixedFormats {
			complete-- // The destination may hold only a part of the marker's checkpoint.
		}
		again := "with --fresh"
		if complete > 0 {
			again = fmt.Sprintf("with -s and --rewind from the newest snapshot whose id is at most %d "+
				"(a savepoint, if execution.checkpointing.num-retained has not kept such a checkpoint; with --fresh if there is none)", complete)
		}
		prevention := "With writeahead.Retain, the sink of a database repairs such a loss by itself"
		if c.config.retains() {
			prevention = "writeahead.Retain has not kept all lost records; check its limits"
		}
		return fmt.Errorf("the marker %s has gone backwards from %d to %d: the destination has lost published records up to checkpoint %d, "+
			"as after an asynchronous failover or a restore from a backup, or it is another destination. Recover the destination to its newest state. "+
			"If that is impossible, delete the directory %s. Then publish the records again %s, "+
			"or start as usual to continue without them, which may need --accept-loss. %s",
			cur.key, cur.marker, stored, cur.marker.Checkpoint(), segmentlog.Location(c.blobs, publishedDir), again, prevention)
	}
	// Earlier attempts publish only checkpoints below firstCheckpoint. If a newer attempt has moved
	// the marker, the engine reports this error as fencing.
	if cur.key.Lineage == c.ctx.Lineage() && stored.Checkpoint() >= c.firstCheckpoint && stored > cur.tried {
		return fmt.Errorf("the marker %s is ahead of the job: it is at checkpoint %d, which this attempt has not published. "+
			"Either a copy of the job is running, or the checkpoint directory was restored from a backup or has lost checkpoints. Stop the copy, or put back the newest checkpoints. "+
			"To continue and publish the output since the restored snapshot twice, start with -s, that snapshot and --rewind",
			cur.key, stored.Checkpoint())
	}
	return nil
}

// record stores the cursor in this attempt's published record.
func (c *committer) record(ctx context.Context, cur *cursor) error {
	slot := max(0, slices.IndexFunc(cur.written[:], func(at time.Time) bool { return time.Since(at) >= storage.RewritePause }))
	name := slotName(publishedName(cur.key.Lineage, c.ctx.Attempt()), slot)
	if err := writePublished(ctx, c.blobs, name, publishedRecord{Lineage: cur.key.Lineage, Marker: cur.marker, Checkpoint: cur.checkpoint}); err != nil {
		return err
	}
	cur.written[slot] = time.Now()
	return nil
}
