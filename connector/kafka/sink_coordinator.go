package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/base/concurrent"
)

// coordinator implements twophase.Coordinator. It commits the transactions that checkpoints list,
// and aborts open transactions that no snapshot needs. Transactions with copies are committed in copy_commit.go instead.
type coordinator struct {
	ctx    connector.CommitterContext
	config *sinkConfig
	lanes  *txnLanes
	// txnClient is the client of the first lane. It also serves the calls that overlap with no other.
	txnClient *txnClient

	mu sync.Mutex
	// committed holds the transactions that the current call of committer.Commit has committed.
	committed []Transaction
}

func newCoordinator(ctx connector.CommitterContext, c *sinkConfig) (*coordinator, error) {
	lanes := newTxnLanes(&c.Config)
	return &coordinator{ctx: ctx, config: c, lanes: lanes, txnClient: lanes[0].client}, nil
}

// Concurrency lets package twophase commit, inspect or abort several transactions at once.
func (c *coordinator) Concurrency() concurrent.Limit { return concurrentTransactions }

// Commit calls RecoverAndCommit, so that normal operation and recovery share one code path.
func (c *coordinator) Commit(ctx context.Context, t Transaction) error {
	return c.RecoverAndCommit(ctx, t)
}

func (c *coordinator) RecoverAndCommit(ctx context.Context, t Transaction) error {
	txns, release := c.lanes.acquire(t)
	defer release()
	err := txns.commit(ctx, t, func(age time.Duration, err error) {
		c.ctx.Logger().Warn("a transaction is still waiting for its commit because the brokers do not confirm it; if its timeout expires, the brokers abort it and its data is lost",
			"transaction", t.ID, "age", age, "kafka.TransactionTimeout", t.Timeout, "error", err)
	})
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.committed = append(c.committed, t)
	}
	return err
}

// Inspect implements twophase.Inspector.
func (c *coordinator) Inspect(ctx context.Context, t Transaction) error {
	txns, release := c.lanes.acquire(t)
	defer release()
	ctx, cancel := c.config.WithStartTimeout(ctx)
	defer cancel()
	return txns.inspect(ctx, t)
}

// Open lists the open transactions of the lineages, regardless of their prefix.
func (c *coordinator) Open(ctx context.Context, lineages []string) ([]twophase.Open[Transaction], error) {
	ctx, cancel := c.config.WithStartTimeout(ctx)
	defer cancel()
	found, err := c.txnClient.find(ctx, []string{"Ongoing"}, func(_ string, name twophase.Name) bool { return slices.Contains(lineages, name.Lineage) })
	if err != nil {
		return nil, fmt.Errorf("kafka sink: %w", err)
	}
	var open []twophase.Open[Transaction]
	for _, t := range found {
		// The state may have changed since the listing. In a Prepare state the outcome is decided, and needs no abort.
		if t.State == "Ongoing" {
			open = append(open, twophase.Open[Transaction]{Name: t.Name, Txn: t.Transaction})
		}
	}
	return open, nil
}

// RecoverAndAbort aborts a transaction that Open has listed. Fencing and aborting each wait up to
// the StartTimeout.
func (c *coordinator) RecoverAndAbort(ctx context.Context, t Transaction) error {
	txns, release := c.lanes.acquire(t)
	defer release()
	// With the second protocol, the abort raises the epoch and thereby fences the writer.
	if t.EndTxn < endTxnV2 {
		err := c.fence(ctx, txns, t.ID)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil {
			c.ctx.Logger().Warn("the writer of a transaction that is being aborted could not be fenced; if it is still running, it may block read_committed consumers",
				"transaction", t.ID, "error", err)
		}
	}
	ctx, cancel := c.config.WithStartTimeout(ctx)
	defer cancel()
	return txns.abort(ctx, t)
}

// fence initializes the id of an open transaction, which aborts the transaction under a new epoch.
// The abort markers carry that epoch to the partitions, which then refuse the old writer. After a
// plain abort they would not: a broker before Kafka 3.6 would accept further records as a
// transaction that no coordinator knows and that never times out.
//
// Initializing the id destroys no information that is still needed. The id belongs to an earlier
// attempt, the transactions in that attempt's snapshot are resolved by now, and an id with an open
// transaction no longer shows the outcome of its earlier transactions.
func (c *coordinator) fence(ctx context.Context, txns *txnClient, id string) error {
	ctx, cancel := c.config.WithStartTimeout(ctx)
	defer cancel()
	cl, err := txns.client(ctx, endTxnV1)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, int32(c.config.timeout.Milliseconds())
	// Do not send the known id and epoch: the old writer could then reclaim the transactional id.
	req.ProducerID, req.ProducerEpoch = noIdentity.id, noIdentity.epoch
	return txns.retryRequest(ctx, "fencing a Kafka producer", func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func (c *coordinator) Close() error {
	c.lanes.close()
	return nil
}
