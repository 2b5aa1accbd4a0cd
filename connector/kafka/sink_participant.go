package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/base/killpoint"
)

// participant writes the transactions of one subtask. Each transaction has its own client, which
// initializes the id: that gives a new epoch in every protocol version. The committer ends the
// transaction, and the client library has no call that forgets a transaction, so the client is
// closed at the pre-commit. Closing a client does not end its transaction.
type participant struct {
	txnOutput
	ctx     connector.SinkContext
	encoder *encoder
	current *openTxn // the transaction being written
	// copies is nil with TwoPhase.
	copies *copyWriter
	linger txnLinger
	// closing owns the goroutines that close the clients of pre-committed transactions.
	closing sync.WaitGroup
	// endTxn is the version that ends new transactions, as read at endTxnRead. These fields and txnClient belong
	// to the goroutine of the current txnStart until it is done.
	endTxn     int16
	endTxnRead time.Time
}

// txnOutput is an output whose producers write in transactions.
type txnOutput struct {
	*output
	txnClient *txnClient
}

// startTransactional is start, and also checks the transaction timeout.
func (p *txnOutput) startTransactional(f feature) error {
	cl, err := p.txnClient.client(p.ctx.Context(), endTxnV2)
	if err != nil {
		return err
	}
	if err := p.start(cl, f); err != nil {
		return err
	}
	return p.checkTimeout(cl)
}

// openTxn is the transaction that a subtask is writing.
type openTxn struct {
	// producer and start are nil before the first record.
	*producer
	start     *txnStart
	opened    time.Time
	topics    map[string]struct{}
	lastTopic string // the topic most recently added to topics
	warned    bool
}

func newParticipant(ctx connector.SinkContext, c *sinkConfig, e *encoder) (*participant, error) {
	o, err := newOutput(ctx, c)
	if err != nil {
		return nil, err
	}
	p := &participant{txnOutput: txnOutput{o, newTxnClient(&o.config.Config)}, ctx: ctx, encoder: e}
	if err := p.check(); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	if c.keepsCopies() {
		p.copies = newCopyWriter(ctx, o.chunks.limit, o.targets.options.compressor)
	}
	p.linger = txnLinger{interval: ctx.CheckpointInterval(), limit: o.chunks.limit}
	p.endTxn = o.targets.apis.endTxnVersion()
	p.endTxnRead = time.Now()
	return p, nil
}

// check detects at startup the settings that would later cause a failure or data loss.
func (p *participant) check() error {
	if p.ctx.CheckpointInterval() <= 0 {
		return invalid("kafka sink: exactly-once needs checkpoints: set a checkpoint interval, or choose kafka.AtLeastOnce")
	}
	if p.ctx.Lineage() == "" {
		return invalid("kafka sink: exactly-once needs the lineage of the job")
	}
	if err := p.startTransactional(featureTwoPhase); err != nil {
		return err
	}
	mayExpire := p.config.timeout < p.ctx.CheckpointInterval()+p.ctx.CheckpointTimeout()
	if mayExpire && p.config.twoPhase && p.ctx.Subtask() == 0 {
		p.ctx.Logger().Warn("the transaction timeout is shorter than the checkpoint interval plus the checkpoint timeout, so a slow checkpoint loses data; raise kafka.TransactionTimeout",
			"kafka.TransactionTimeout", p.config.timeout, "checkpoint interval", p.ctx.CheckpointInterval(), "checkpoint timeout", p.ctx.CheckpointTimeout())
	}
	return nil
}

const maxTimeoutKey = "transaction.max.timeout.ms"

// TransactionTimeoutError reports that the sink's TransactionTimeout exceeds the brokers'
// transaction.max.timeout.ms. It ends the job.
type TransactionTimeoutError struct {
	// Timeout is the sink's timeout. Maximum is the brokers' limit, or zero if it is unknown.
	Timeout, Maximum time.Duration
}

// Is reports whether target is connector.ErrFatal. One of the two settings has to change.
func (e *TransactionTimeoutError) Is(target error) bool { return target == connector.ErrFatal }

// Error returns both settings and the remedy.
func (e *TransactionTimeoutError) Error() string {
	maximum := "unknown"
	if e.Maximum > 0 {
		maximum = e.Maximum.String()
	}
	return fmt.Sprintf("kafka sink: transaction timeout exceeds broker maximum: kafka.TransactionTimeout is %v, the brokers' %s is %s; lower the timeout or raise the maximum",
		e.Timeout, maxTimeoutKey, maximum)
}

// checkTimeout compares the transaction timeout with the brokers' maximum. If the maximum cannot be
// read, the first transaction detects a violation.
func (p *txnOutput) checkTimeout(cl *kgo.Client) error {
	ctx, cancel := p.config.WithStartTimeout(p.ctx.Context())
	defer cancel()
	adm := kadm.NewClient(cl)
	brokers, err := adm.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil
	}
	configs, err := adm.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil {
		return nil // The job may lack the permission.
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

// Begin sends no request. Beginning a Kafka transaction initializes its id, and the elements may
// all be skipped, so that is deferred to the first record.
func (p *participant) Begin(_ context.Context, name twophase.Name) (Transaction, error) {
	id := transactionalID(p.config.prefix, name)
	p.current = &openTxn{opened: time.Now(), topics: map[string]struct{}{}}
	return Transaction{ID: id, Opened: p.current.opened, Timeout: p.config.timeout}, nil
}

// open creates the client of the current transaction, and begins the transaction in the background.
func (p *participant) open(id string) error {
	now := time.Now()
	var opts []kgo.Opt
	if p.copies != nil {
		opts = p.copies.begin()
	}
	pr, err := p.openTxnProducer(id, p.linger.next(now, p.chunks.total.Load()), opts...)
	if err != nil {
		return err
	}
	pr.produced.partitions = partitionSet{}
	p.current.producer, p.current.opened = pr, now
	p.current.start = startTxn(pr, p.chunks.limit, func() error {
		killpoint.Reach("kafka.open")
		if _, err := p.begin(pr, id); err != nil {
			return err
		}
		killpoint.Reach("kafka.opened")
		return p.refreshEndTxn(pr.produced.ctx)
	})
	return nil
}

// endTxnMaxAge is how long a writer relies on the cluster's transaction.version, which changes only in an upgrade.
// Either version of EndTxn ends any transaction, so the sink may follow an upgrade 10 s late.
const endTxnMaxAge = 10 * time.Second

func (p *participant) refreshEndTxn(ctx context.Context) error {
	if time.Since(p.endTxnRead) < endTxnMaxAge {
		return nil
	}
	version, err := p.txnClient.version(ctx)
	if err != nil {
		return fmt.Errorf("kafka sink: %w", err)
	}
	p.endTxn, p.endTxnRead = version, time.Now()
	return nil
}

func (p *participant) Write(txn Transaction, vals []opaque, times []int64) error {
	if p.current.producer != nil {
		if err := p.explain(p.current.produced.failure()); err != nil {
			return err
		}
	}
	c, err := p.prepare(p.encoder, vals, times)
	if err != nil {
		return err
	}
	return p.writeChunk(txn, c)
}

// writeChunk produces encoded records, and opens the transaction at the first record.
func (p *participant) writeChunk(txn Transaction, c *chunk) error {
	l := p.current
	if len(c.records) == 0 {
		p.chunks.put(c)
		return nil
	}
	if l.producer == nil {
		p.failed = p.open(txn.ID)
		if p.failed != nil {
			return p.failed
		}
	}
	p.warnIfOld(txn)
	for i := range c.records {
		if t := c.records[i].Topic; t != l.lastTopic {
			l.topics[t] = struct{}{}
			l.lastTopic = t
		}
	}
	if p.copies != nil {
		if p.failed = p.copies.add(c); p.failed != nil {
			p.chunks.put(c)
			return p.failed
		}
	}
	l.start.produce(c)
	return nil
}

// warnIfOld warns once if half of the transaction's timeout has passed without a checkpoint.
func (p *participant) warnIfOld(txn Transaction) {
	l := p.current
	if age := time.Since(l.opened); !l.warned && age > p.config.timeout/2 {
		l.warned = true
		p.ctx.Logger().Warn("a transaction has been open for more than half of its timeout without a checkpoint; if the timeout expires, the job fails and replays the transaction's records",
			"transaction", txn.ID, "age", age, "kafka.TransactionTimeout", p.config.timeout)
	}
}

func (p *participant) Flush(ctx context.Context, _ Transaction) error {
	if p.current.producer == nil {
		return p.failed
	}
	if p.copies != nil {
		if err := p.copies.beforeFlush(); err != nil {
			return err
		}
	}
	if err := p.current.start.wait(ctx); err != nil {
		return p.explain(err)
	}
	return p.explain(flush(ctx, p.current.client, &p.current.produced))
}

// PreCommit flushes the transaction and leaves it open. Kafka has no prepare request: once all
// records are acknowledged, any process can commit with the producer id and epoch.
func (p *participant) PreCommit(ctx context.Context, txn Transaction) (Transaction, bool, error) {
	l := p.current
	if err := p.Flush(ctx, txn); err != nil {
		return Transaction{}, false, err
	}
	if l.producer == nil {
		p.release()
		return Transaction{}, false, nil // All elements were skipped, so no transaction has begun.
	}
	if p.copies != nil {
		var err error
		if txn.copy, err = p.finishCopy(ctx); err != nil {
			return Transaction{}, false, err
		}
	}
	// The client library initializes the id again to recover from some errors, which aborts the records so far. A
	// checkpoint with the new identity would count those records as written.
	wrote, _ := l.produced.producedBy()
	id, epoch, err := l.client.ProducerID(ctx)
	if err != nil {
		return Transaction{}, false, fmt.Errorf("kafka sink: get the producer id of transaction %s: %w", txn.ID, client.MarkFatal(err))
	}
	if now := (producerIdentity{id, epoch}); now != wrote {
		return Transaction{}, false, errIdentity(wrote, now)
	}
	txn.EndTxn = p.endTxn
	txn.ProducerID = id
	txn.Epoch = epoch
	txn.Opened = l.start.began
	txn.Topics = slices.Sorted(maps.Keys(l.topics))
	if p.config.witness && p.config.twoPhase {
		if err := p.txnClient.writeCommitProof(ctx, txn); err != nil {
			return Transaction{}, false, err
		}
	}
	p.config.written.store(txn.ID, writtenTxn{p, wrote, l.produced.partitions})
	p.closing.Go(l.close)
	p.current = nil
	return txn, true, nil
}

// identityTimeout bounds the wait for a producer id and epoch. If they are still unknown, the
// brokers are unreachable and the transaction has most likely not begun.
const identityTimeout = time.Second

// Abort aborts a transaction that was not pre-committed. It closes the producer first, so that no
// more records can be added.
func (p *participant) Abort(ctx context.Context, txn Transaction) error {
	wrote, known := p.writtenBy(ctx)
	p.release()
	if !known {
		return nil
	}
	// Try only once: a job that is ending does not wait for unreachable brokers.
	apis, err := requestAPIs(ctx, p.targets.admin)
	if err != nil {
		return p.config.Refused(err)
	}
	txn.ProducerID = wrote.id
	txn.Epoch = wrote.epoch
	txn.EndTxn = apis.endTxnVersion()
	return p.txnClient.abort(ctx, txn)
}

// writtenBy returns the producer id and epoch of the open transaction. If no record has been
// acknowledged yet, it asks the client, because records may be in flight.
func (p *participant) writtenBy(ctx context.Context) (wrote producerIdentity, known bool) {
	if p.current.producer == nil || !p.current.start.interrupt() {
		return wrote, false
	}
	if wrote, known = p.current.produced.producedBy(); known {
		return wrote, known
	}
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	id, epoch, err := p.current.client.ProducerID(ctx)
	return producerIdentity{id, epoch}, err == nil && id >= 0
}

func (p *participant) release() {
	if p.current.producer != nil {
		p.current.start.interrupt()
		p.current.close()
	}
	p.current = nil
}

func (p *participant) Close() error {
	if p.current != nil {
		p.release()
	}
	if p.copies != nil {
		p.copies.log.Close()
	}
	p.closing.Wait()
	p.config.written.forget(p)
	p.txnClient.close()
	p.close()
	return nil
}
