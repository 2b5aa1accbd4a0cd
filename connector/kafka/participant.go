package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/killpoint"
)

// participant encodes the elements of one subtask and passes them to a transactor.
type participant[T any] struct {
	*transactor
	encode encode[T]
}

// transactor writes the transactions of one subtask. Each transactional id has its own
// client, which initializes the id for each transaction: that gives a new epoch in every
// protocol version. Closing a client does not end its transaction.
type transactor struct {
	*output
	ender *ender
	live  *live // the transaction being written
	idle  map[string]idleProducer
}

// live is a transaction being written.
type live struct {
	*producer // nil before the first record
	opened    time.Time
	topics    map[string]struct{}
	last      string // of topics
	reminded  bool
}

func newParticipant[T any](ctx connector.SinkContext, c *sinkConfig, e encode[T]) (*participant[T], error) {
	o, err := newOutput(ctx, c)
	if err != nil {
		return nil, err
	}
	p := &transactor{output: o, ender: newEnder(&o.config.client), idle: map[string]idleProducer{}}
	if err := p.check(); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return &participant[T]{p, e}, nil
}

// check finds out at the start what would fail, or lose data, later.
func (p *transactor) check() error {
	if p.ctx.CheckpointInterval() <= 0 {
		return invalid("kafka sink: exactly-once needs checkpoints: set a checkpoint interval, or choose kafka.AtLeastOnce")
	}
	if p.ctx.Lineage() == "" {
		return invalid("kafka sink: exactly-once needs the lineage of the job")
	}
	cl, err := p.ender.client(p.ctx.Context(), endTxnV2)
	if err != nil {
		return err
	}
	if err := p.start(cl, featureTransactions); err != nil {
		return err
	}
	if err := p.checkTimeout(cl); err != nil {
		return err
	}
	if least := p.ctx.CheckpointInterval() + p.ctx.CheckpointTimeout(); p.config.timeout < least && p.ctx.Subtask() == 0 {
		p.ctx.Logger().Warn("the transaction timeout is shorter than checkpoint interval and checkpoint timeout together: a slow checkpoint loses data",
			"kafka.TransactionTimeout", p.config.timeout, "checkpoint interval", p.ctx.CheckpointInterval(), "checkpoint timeout", p.ctx.CheckpointTimeout())
	}
	return nil
}

const maxTimeoutKey = "transaction.max.timeout.ms"

// TransactionTimeoutError says that the brokers do not allow transactions as
// long as the sink asks for.
type TransactionTimeoutError struct {
	// Timeout is the sink's, Maximum the brokers', zero if they do not tell.
	Timeout, Maximum time.Duration
}

// Is makes it fatal: one of the two settings has to change.
func (e *TransactionTimeoutError) Is(target error) bool { return target == connector.ErrFatal }

// Error names both, and what to do.
func (e *TransactionTimeoutError) Error() string {
	maximum := "unknown"
	if e.Maximum > 0 {
		maximum = e.Maximum.String()
	}
	return fmt.Sprintf("kafka sink: transaction timeout exceeds broker maximum: kafka.TransactionTimeout is %v, the brokers' %s is %s; lower the one or raise the other",
		e.Timeout, maxTimeoutKey, maximum)
}

// checkTimeout compares the timeout with the maximum, where the brokers tell.
// Where they do not, the first transaction finds out.
func (p *transactor) checkTimeout(cl *kgo.Client) error {
	ctx, cancel := p.config.bound(p.ctx.Context())
	defer cancel()
	adm := kadm.NewClient(cl)
	brokers, err := adm.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil
	}
	configs, err := adm.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil {
		return nil // perhaps not allowed to ask
	}
	for _, rc := range configs {
		for _, entry := range rc.Configs {
			if entry.Key != maxTimeoutKey {
				continue
			}
			ms, err := strconv.ParseInt(entry.MaybeValue(), 10, 64)
			if maximum := time.Duration(ms) * time.Millisecond; err == nil && p.config.timeout > maximum {
				return &TransactionTimeoutError{p.config.timeout, maximum}
			}
		}
	}
	return nil
}

// Begin sends nothing: a client that begins a transaction initialises its id,
// and elements may come to no record.
func (p *transactor) Begin(_ context.Context, name twophase.Name) (Transaction, error) {
	id := transactionalID(p.config.prefix, name)
	p.live = &live{opened: time.Now(), topics: map[string]struct{}{}}
	return Transaction{ID: id, Opened: p.live.opened, Timeout: p.config.timeout}, nil
}

// open begins the live transaction on the brokers.
func (p *transactor) open(id string) (err error) {
	killpoint.Reach("kafka.open")
	if p.live.producer, err = p.beginProducer(id); err != nil {
		return err
	}
	p.live.opened = time.Now()
	killpoint.Reach("kafka.opened")
	return nil
}

func (p *participant[T]) Write(txn Transaction, vals []T, times []int64) error {
	if p.live.producer != nil {
		if err := p.explain(p.live.produced.failure()); err != nil {
			return err
		}
	}
	c, err := prepare(p.output, p.encode, vals, times)
	if err != nil {
		return err
	}
	return p.writeChunk(txn, c)
}

// writeChunk produces encoded records, and opens the transaction at the first record.
func (p *transactor) writeChunk(txn Transaction, c *chunk) error {
	l := p.live
	if len(c.records) == 0 {
		p.chunks.put(c)
		return nil
	}
	if l.producer == nil {
		if p.failed = p.open(txn.ID); p.failed != nil {
			return p.failed
		}
	}
	p.remind(txn)
	for i := range c.records {
		if t := c.records[i].Topic; t != l.last {
			l.topics[t], l.last = struct{}{}, t
		}
	}
	produce(l.client, c, &l.produced)
	return nil
}

// remind warns of a transaction that no checkpoint takes over, before it is too
// late.
func (p *transactor) remind(txn Transaction) {
	l := p.live
	if age := time.Since(l.opened); !l.reminded && age > p.config.timeout/2 {
		l.reminded = true
		p.ctx.Logger().Warn("a transaction has been open for more than half of its timeout, and no checkpoint has come; after the timeout the job fails and repeats what it holds",
			"transaction", txn.ID, "age", age, "kafka.TransactionTimeout", p.config.timeout)
	}
}

func (p *transactor) Flush(ctx context.Context, _ Transaction) error {
	if p.live.producer == nil {
		return p.failed
	}
	return p.explain(flush(ctx, p.live.client, &p.live.produced))
}

// PreCommit sends nothing that ends the transaction: that all records have
// arrived is all that a commit from anywhere needs.
func (p *transactor) PreCommit(ctx context.Context, txn Transaction) (Transaction, bool, error) {
	l := p.live
	if err := p.Flush(ctx, txn); err != nil {
		return Transaction{}, false, err
	}
	if l.producer == nil {
		p.release()
		return Transaction{}, false, nil
	}
	wrote, _ := l.produced.producedBy()
	id, epoch, err := l.client.ProducerID(ctx)
	if err != nil {
		return Transaction{}, false, fmt.Errorf("kafka sink: producer of transaction %s: %w", txn.ID, final(err))
	}
	if now := (identity{id, epoch}); now != wrote {
		return Transaction{}, false, errIdentity(wrote, now)
	}
	if txn.EndTxn, err = p.ender.version(ctx); err != nil {
		return Transaction{}, false, fmt.Errorf("kafka sink: pre-commit: %w", err)
	}
	txn.ProducerID, txn.Epoch, txn.Opened = id, epoch, l.opened
	txn.Topics = slices.Sorted(maps.Keys(l.topics))
	if p.config.witness {
		if err := p.ender.witness(ctx, txn); err != nil {
			return Transaction{}, false, err
		}
	}
	p.park(txn)
	return txn, true, nil
}

// identityTimeout bounds the wait for an identity that is not known yet: the
// brokers are away, and the transaction most likely not begun.
const identityTimeout = time.Second

// Abort ends a transaction that was not pre-committed, after its client can no
// longer add to it.
func (p *transactor) Abort(ctx context.Context, txn Transaction) error {
	wrote, known := p.writtenBy(ctx)
	p.release()
	if !known {
		return nil
	}
	// One try only: a job that ends does not wait for brokers that are down.
	apis, err := requestAPIs(ctx, p.targets.admin)
	if err != nil {
		return p.config.refused(err)
	}
	txn.ProducerID, txn.Epoch, txn.EndTxn = wrote.id, wrote.epoch, apis.endTxnVersion()
	return p.ender.abort(ctx, txn)
}

// writtenBy is who wrote the open transaction. Where no record was acknowledged
// yet, some may be on their way.
func (p *transactor) writtenBy(ctx context.Context) (wrote identity, known bool) {
	if p.live.producer == nil {
		return wrote, false
	}
	if wrote, known = p.live.produced.producedBy(); known {
		return wrote, known
	}
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	id, epoch, err := p.live.client.ProducerID(ctx)
	return identity{id, epoch}, err == nil && id >= 0
}

func (p *transactor) release() {
	if p.live.producer != nil {
		p.live.close()
	}
	p.live = nil
}

func (p *transactor) Close() error {
	if p.live != nil {
		p.release()
	}
	for id, idle := range p.idle {
		idle.close()
		delete(p.idle, id)
	}
	p.ender.close()
	p.close()
	return nil
}
