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

// copyWriter writes the copies of one subtask's transactions. If it has a compressor, the log holds the batches that
// the brokers have acknowledged. Otherwise it holds single records, from before their production.
type copyWriter struct {
	log        *segmentlog.Writer
	key        subtaskKey
	compressor kgo.Compressor
	// collector belongs to the current transaction. It is nil without a compressor.
	collector *batchCollector
	// checkpoint is the id of the barrier that ends the current transaction.
	checkpoint int64
	// previous is the marker of the last pre-committed transaction, or 0.
	previous writeahead.Marker
}

// newCopyWriter returns a writer for a subtask that may have inFlight bytes in its Kafka client; 0 means no limit.
// compressor is the result of sharedCompressor.
func newCopyWriter(ctx connector.SinkContext, inFlight int, compressor kgo.Compressor) *copyWriter {
	// The uploads of a subtask hold as much as its client, so their memory follows the CPUs and not the parallelism.
	segmentBytes := cmp.Or(inFlight, maxInFlight) / segmentlog.MaxUploads
	format := batchFormat()
	if compressor == nil {
		format = logRecordCodec{}.Format()
	}
	return &copyWriter{
		log:        segmentlog.NewWriter(ctx, ctx.SinkStorage(), segmentBytes, format),
		key:        subtaskKey{writeahead.Key{Lineage: ctx.Lineage(), Operator: ctx.Operator()}, ctx.Subtask()},
		compressor: compressor,
	}
}

// begin starts the copy of a transaction, and returns the options that the transaction's client needs.
func (w *copyWriter) begin() []kgo.Opt {
	if w.compressor == nil {
		return nil
	}
	w.collector = newBatchCollector(w.compressor)
	return []kgo.Opt{kgo.WithCompressor(w.collector.compressed)}
}

// add makes the records of a chunk part of the copy. It must precede their production, because the client changes them.
// It blocks while the storage is behind.
func (w *copyWriter) add(c *chunk) error {
	if w.collector == nil {
		return copyError(w.appendRecords(c.records))
	}
	w.collector.track(c)
	return copyError(w.appendCollected())
}

func (w *copyWriter) appendRecords(records []kgo.Record) error {
	for i := range records {
		r := &records[i]
		if err := w.log.EndRecord(appendLogRecord(w.log.BeginRecord(timestampOf(r)), r)); err != nil {
			return err
		}
	}
	return nil
}

// appendCollected appends the batches that the brokers have acknowledged since the previous call.
func (w *copyWriter) appendCollected() error {
	for _, batch := range w.collector.take() {
		end := w.log.EndCompressedRecord
		if batch.codec == kgo.CodecNone {
			end = w.log.EndRecord
		}
		if err := end(batch.appendTo(w.log.BeginRecord(batch.timestamp))); err != nil {
			return err
		}
	}
	return nil
}

// beforeFlush starts the last upload if the log has all records, so that it overlaps with their flush.
func (w *copyWriter) beforeFlush() error {
	if w.collector != nil {
		return nil
	}
	return copyError(w.log.StartUpload())
}

// afterFlush completes the log of a flushed transaction and starts its last upload, which overlaps with the marker.
func (w *copyWriter) afterFlush() error {
	if w.collector == nil {
		return nil
	}
	if err := w.collector.finish(); err != nil {
		return copyError(err)
	}
	if err := w.appendCollected(); err != nil {
		return copyError(err)
	}
	w.collector = nil
	return copyError(w.log.StartUpload())
}

// copyError returns nil for nil.
func copyError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("kafka sink: copy a transaction: %w", err)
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
	if err := w.afterFlush(); err != nil {
		return nil, err
	}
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
		return nil, copyError(err)
	}
	c := &txnCopy{markerTopic: topic, previous: w.previous, log: w.log.Cut(w.checkpoint)}
	w.previous = c.marker()
	return c, nil
}
