package kafka

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
)

// produced follows what becomes of records that were handed to a client: the
// client itself goes on after a record that failed, the sink must not.
type produced struct {
	anybody bool // may have written: the identity may change

	// ctx is that of the records and of the wait for them. It ends when a broker
	// refuses to talk.
	ctx  context.Context
	stop context.CancelFunc

	mu       sync.Mutex
	err      error
	acked    bool
	identity identity
}

// producer is a client with the outcome of its records.
type producer struct {
	client   *kgo.Client
	produced produced
}

// openProducer does not connect.
func (o *output) openProducer(opts ...kgo.Opt) (*producer, error) {
	pr := &producer{}
	pr.produced.ctx, pr.produced.stop = context.WithCancel(o.ctx.Context()) //nolint:fatcontext // It derives from the sink's context, not from itself.
	var err error
	pr.client, err = o.config.openWith(o.producerDefaults(), append(opts, kgo.WithHooks(&refusals{tell: pr.produced.refused, grace: o.config.refusalGrace})))
	if err != nil {
		pr.produced.stop()
		return nil, err
	}
	return pr, nil
}

// close ends no transaction.
func (pr *producer) close() {
	pr.client.Close()
	pr.produced.stop()
}

// produceError is the failure of a record. output.explain decides whether it is fatal.
type produceError struct {
	topic string
	cause error
}

func (e *produceError) Error() string {
	return fmt.Sprintf("kafka sink: a record for topic %s was not written: %v", e.topic, e.cause)
}

func (e *produceError) Unwrap() error { return e.cause }

// refused notes that a broker does not talk to the client.
func (p *produced) refused(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = fmt.Errorf("kafka sink: %w", err)
	}
	p.stop()
}

// identity is a producer's id and epoch.
type identity struct {
	id    int64
	epoch int16
}

// done notes what became of a record. Records that arrived in the name of the
// one before need not be noted.
func (p *produced) done(r *kgo.Record, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := identity{r.ProducerID, r.ProducerEpoch}
	switch {
	case p.err != nil:
	case err != nil:
		p.err = &produceError{r.Topic, err}
	case p.acked && now != p.identity && !p.anybody:
		p.err = errIdentity(p.identity, now)
	default:
		p.acked, p.identity = true, now
	}
}

func errIdentity(was, is identity) error {
	return fmt.Errorf("kafka sink: the producer was initialised anew (id %d epoch %d, before %d epoch %d): records written before may be gone",
		is.id, is.epoch, was.id, was.epoch)
}

// failure returns the first error.
func (p *produced) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// producedBy returns the identity that wrote the records acknowledged.
func (p *produced) producedBy() (identity, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.identity, p.acked
}

// forgetIdentity prepares for the next transaction, which has another epoch.
func (p *produced) forgetIdentity() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.acked = false
}

// produce hands a chunk to the client, which blocks while its buffer is full.
// The chunk then belongs to its promise.
func produce(cl *kgo.Client, c *chunk, p *produced) {
	records, promise := c.records, c.promise
	if len(records) == 0 {
		c.home.put(c)
		return
	}
	c.to = p
	c.home.markSent(c)
	c.left.Store(int64(len(records)))
	for i := range records {
		cl.Produce(p.ctx, &records[i], promise)
	}
}

// flush waits until everything produced has arrived.
func flush(ctx context.Context, cl *kgo.Client, p *produced) error {
	ctx, cancel := until(ctx, p.ctx)
	defer cancel()
	if err := cl.Flush(ctx); err != nil {
		if first := p.failure(); first != nil {
			return first
		}
		return fmt.Errorf("kafka sink: flush: %w", final(err))
	}
	return p.failure()
}

// closeTimeout bounds the flush of a sink without guarantee at its end.
const closeTimeout = 10 * time.Second

// writer writes outside of transactions.
type writer[T any] struct {
	*output
	*producer
	encode encode[T]
}

func newWriter[T any](ctx connector.SinkContext, c *sinkConfig, e encode[T]) (*writer[T], error) {
	o, err := newOutput(ctx, c)
	if err != nil {
		return nil, err
	}
	pr, err := o.openProducer()
	if err != nil {
		return nil, err
	}
	pr.produced.anybody = true // outside of transactions a new producer id is harmless
	if err := o.start(pr.client, featureSink); err != nil {
		pr.close()
		return nil, err
	}
	return &writer[T]{o, pr, e}, nil
}

func (w *writer[T]) Write(vals []T, times []int64) error {
	if err := w.explain(w.produced.failure()); err != nil {
		return err
	}
	c, err := prepare(w.output, w.encode, vals, times)
	if err != nil {
		return err
	}
	produce(w.client, c, &w.produced)
	return nil
}

func (w *writer[T]) Flush(ctx context.Context) error {
	if w.config.delivery == connector.None {
		return w.explain(w.produced.failure())
	}
	return w.explain(flush(ctx, w.client, &w.produced))
}

func (w *writer[T]) PreCommit(int64) ([]twophase.Committable[Transaction], error) {
	return nil, w.explain(w.produced.failure())
}

func (w *writer[T]) Committed(int64) error { return nil }

// Close waits a little for what is under way where no flush did.
func (w *writer[T]) Close() error {
	defer w.output.close()
	defer w.producer.close()
	if w.config.delivery != connector.None || w.ctx.Context().Err() != nil || w.failed != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(w.ctx.Context(), closeTimeout)
	defer cancel()
	return w.explain(flush(ctx, w.client, &w.produced))
}
