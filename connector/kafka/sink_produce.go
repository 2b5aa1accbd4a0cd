package kafka

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
)

// produceTracker tracks the results of the records passed to a client. The client continues after a
// record has failed, but the sink must not.
type produceTracker struct {
	identityMayChange bool // true outside transactions, where a new producer id is harmless

	// ctx is the context for producing and flushing. It is canceled when a broker permanently
	// refuses connections.
	ctx  context.Context
	stop context.CancelFunc

	mu       sync.Mutex
	err      error
	acked    bool
	identity producerIdentity
	// offsets is nil unless the offsets of acknowledged records are needed.
	offsets lastOffsets
	// partitions is nil unless the partitions of acknowledged records are needed. It is complete after a flush.
	partitions partitionSet
}

// producer is a client with the tracker of its records.
type producer struct {
	client   *kgo.Client
	produced produceTracker
}

// openProducer creates a producer. It does not connect. The user's options may change the linger.
func (o *output) openProducer(linger time.Duration, opts ...kgo.Opt) (*producer, error) {
	pr := &producer{}
	pr.produced.ctx, pr.produced.stop = context.WithCancel(o.ctx.Context()) //nolint:fatcontext // It derives from the sink's context, not from itself.
	var err error
	pr.client, err = o.config.OpenWith(o.producerDefaults(linger), append(opts, o.config.OnRefusal(pr.produced.refused)))
	if err != nil {
		pr.produced.stop()
		return nil, err
	}
	return pr, nil
}

// close closes the client. It neither commits nor aborts a transaction.
func (pr *producer) close() {
	pr.client.Close()
	pr.produced.stop()
}

// produceError is the failure of a record. output.explain decides whether it is fatal.
type produceError struct {
	topic string
	cause error
	// record has the key, timestamp and headers of the record.
	record kgo.Record
}

func (e *produceError) Error() string {
	return fmt.Sprintf("kafka sink: a record for topic %s was not written: %v", e.topic, e.cause)
}

func (e *produceError) Unwrap() error { return e.cause }

// refused records that a broker permanently refuses connections, and cancels ctx.
func (p *produceTracker) refused(err error) { p.fail(fmt.Errorf("kafka sink: %w", err)) }

// fail records a failure of the whole client, and cancels ctx.
func (p *produceTracker) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
	}
	p.stop()
}

// producerIdentity is a producer's id and epoch.
type producerIdentity struct {
	id    int64
	epoch int16
}

// done records the result of a record. The caller may omit an acknowledged record that has the same
// producer id and epoch as the previous record.
func (p *produceTracker) done(r *kgo.Record, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := producerIdentity{r.ProducerID, r.ProducerEpoch}
	switch {
	case p.err != nil:
	case err != nil:
		p.err = &produceError{r.Topic, err, kgo.Record{Key: r.Key, Timestamp: r.Timestamp, Headers: r.Headers}}
	case p.acked && now != p.identity && !p.identityMayChange:
		p.err = errIdentity(p.identity, now)
	default:
		p.acked, p.identity = true, now
	}
}

func errIdentity(was, is producerIdentity) error {
	return fmt.Errorf("kafka sink: the producer was reinitialized (id %d epoch %d, previously id %d epoch %d): earlier records may be lost",
		is.id, is.epoch, was.id, was.epoch)
}

// failure returns the first error.
func (p *produceTracker) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// producedBy returns the producer id and epoch of the acknowledged records, or false if no record
// is acknowledged.
func (p *produceTracker) producedBy() (producerIdentity, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.identity, p.acked
}

// beginBatch prepares for a transaction of a write-ahead sink, which may have another epoch than
// the previous one. The returned offsets are complete, and may be read, after a successful flush.
func (p *produceTracker) beginBatch() lastOffsets {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.acked, p.offsets = false, lastOffsets{}
	return p.offsets
}

// chunkDone is called when all records of a chunk have their results.
func (p *produceTracker) chunkDone(records []kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.offsets != nil && p.err == nil {
		p.offsets.add(records)
	}
	if p.partitions != nil && p.err == nil {
		p.partitions.add(records)
	}
}

// produce passes a chunk to the client, and blocks while too much is in flight. The caller
// must not use the chunk afterwards: its callback returns it to the pool.
func produce(cl *kgo.Client, c *chunk, p *produceTracker) {
	records := c.records
	if len(records) == 0 {
		c.pool.put(c)
		return
	}
	c.tracker = p
	c.pool.markSent(p.ctx, c)
	c.pending.Store(int64(len(records)))
	for i := range records {
		cl.Produce(p.ctx, &records[i], c.promiseOf(i))
	}
}

// flush waits until all produced records are acknowledged, and returns the first failure.
func flush(ctx context.Context, cl *kgo.Client, p *produceTracker) error {
	ctx, cancel := client.WithCancelOn(ctx, p.ctx)
	defer cancel()
	if err := cl.Flush(ctx); err != nil {
		if first := p.failure(); first != nil {
			return first
		}
		return fmt.Errorf("kafka sink: flush: %w", client.MarkFatal(err))
	}
	return p.failure()
}

// closeTimeout bounds the final flush of a sink with NoGuarantee.
const closeTimeout = 10 * time.Second

// writer writes outside of transactions.
type writer struct {
	*output
	*producer
	encoder *encoder
}

func newWriter(ctx connector.SinkContext, c *sinkConfig, e *encoder) (*writer, error) {
	o, err := newOutput(ctx, c)
	if err != nil {
		return nil, err
	}
	pr, err := o.openProducer(defaultLinger)
	if err != nil {
		return nil, err
	}
	pr.produced.identityMayChange = true
	if err := o.start(pr.client, featureSink); err != nil {
		pr.close()
		return nil, err
	}
	return &writer{o, pr, e}, nil
}

func (w *writer) Write(vals []opaque, times []int64) error {
	if err := w.explain(w.produced.failure()); err != nil {
		return err
	}
	c, err := w.prepare(w.encoder, vals, times)
	if err != nil {
		return err
	}
	produce(w.client, c, &w.produced)
	return nil
}

// Flush also waits with NoGuarantee, for which the engine calls it only at the end of the input.
func (w *writer) Flush(ctx context.Context) error {
	return w.explain(flush(ctx, w.client, &w.produced))
}

func (w *writer) PreCommit(int64) ([]committable, error) {
	return nil, w.explain(w.produced.failure())
}

func (w *writer) Committed(int64) error { return nil }

// Close closes the client. With NoGuarantee, a stop calls no Flush, so Close first waits up to
// closeTimeout for the records in flight.
func (w *writer) Close() error {
	defer w.output.close()
	defer w.producer.close()
	if w.config.delivery != connector.None || w.ctx.Context().Err() != nil || w.failed != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(w.ctx.Context(), closeTimeout)
	defer cancel()
	return w.explain(flush(ctx, w.client, &w.produced))
}
