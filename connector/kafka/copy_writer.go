package kafka

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/killpoint"
)

// copyWriter writes the copies of one subtask's transactions.
type copyWriter struct {
	log *segmentlog.Writer
	key subtaskKey
	// checkpoint is the id of the barrier that ends the current transaction.
	checkpoint int64
	// previous is the marker of the last pre-committed transaction, or 0.
	previous writeahead.Marker
}

// newCopyWriter returns a writer for a subtask that may have inFlight bytes in its Kafka client; 0 means no limit.
func newCopyWriter(ctx connector.SinkContext, inFlight int) *copyWriter {
	// The uploads of a subtask hold as much as its client, so their memory follows the CPUs and not the parallelism.
	segmentBytes := cmp.Or(inFlight, maxInFlight) / segmentlog.MaxUploads
	return &copyWriter{
		log: segmentlog.NewWriter(ctx, ctx.SinkStorage(), segmentBytes, logRecordCodec{}.Format()),
		key: subtaskKey{writeahead.Key{Lineage: ctx.Lineage(), Operator: ctx.Operator()}, ctx.Subtask()},
	}
}

// append copies records. It must precede their production, because the client changes them.
func (w *copyWriter) append(records []kgo.Record) error {
	for i := range records {
		r := &records[i]
		if err := w.log.EndRecord(appendLogRecord(w.log.BeginRecord(timestampOf(r)), r)); err != nil {
			return fmt.Errorf("kafka sink: copy a transaction: %w", err)
		}
	}
	return nil
}

// BeforePreCommit tells the participant which checkpoint the next PreCommit belongs to; see package twophase.
func (p *participant) BeforePreCommit(checkpoint int64) {
	if p.copies != nil {
		p.copies.checkpoint = checkpoint
	}
}

// finishCopy produces the marker as the last record of the flushed transaction, and waits until the copy is durable.
// The marker comes last because an open transaction delays the compaction of the shared marker topic.
func (p *participant) finishCopy(ctx context.Context) (*txnCopy, error) {
	w, l, topic := p.copies, p.current, p.config.markers()
	segments := w.log.Segments()
	if segments >= segmentlog.PositionsPerCheckpoint {
		return nil, connector.Fatal(fmt.Errorf("kafka sink: the copy of a transaction has %d segments, which its marker cannot count; shorten the checkpoint interval", segments))
	}
	// The marker has no offsets, or each repair would scan every partition once for each subtask; see checkLastBatch.
	marker := writeahead.Marker(segmentlog.Position(w.checkpoint, segments))
	value, err := encodeMarker(p.config.newMarker(p.ctx.Context(), p.ctx.Job(), marker))
	if err != nil {
		return nil, err
	}
	l.topics[topic] = struct{}{}
	l.start.produce(p.markerChunk(w.key, value))
	if err := p.explain(flush(ctx, l.client, &l.produced)); err != nil {
		return nil, explainMarkersOfCopies(markerTopic{name: topic}.explain(err))
	}
	killpoint.Reach("kafkacopy.marked")
	// Once a checkpoint lists the transaction, its input is not read again, so the copy must be durable before that.
	if err := w.log.Flush(ctx); err != nil {
		return nil, fmt.Errorf("kafka sink: copy a transaction: %w", err)
	}
	c := &txnCopy{markerTopic: topic, previous: w.previous, log: w.log.Cut(w.checkpoint)}
	w.previous = c.marker()
	return c, nil
}
