package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/base/backoff"
)

// ListedTransaction is a transaction of an exactly-once sink, as the brokers describe it.
type ListedTransaction struct {
	// Transaction identifies the transaction. Its Topics are the topics of Partitions. Its Opened
	// is the zero time if the brokers do not report a start time.
	Transaction
	// Prefix is the argument of ExactlyOnce or TwoPhase. Name identifies the lineage, attempt, sink and subtask
	// that wrote the transaction.
	Prefix string
	Name   twophase.Name
	// State is Kafka's name for the state: Ongoing, PrepareCommit, PrepareAbort, CompleteCommit,
	// CompleteAbort, Empty or Dead.
	State string
	// Partitions lists, as "topic[partition]", the partitions in which the transaction blocks
	// read_committed consumers.
	Partitions []string
}

// Open reports whether the transaction has not ended, and so blocks read_committed consumers.
func (t ListedTransaction) Open() bool {
	return t.State == "Ongoing" || strings.HasPrefix(t.State, "Prepare")
}

// Outcome returns the outcome of saved, a transaction from a snapshot, given that t is the current
// state of its transactional id. The result is "open", "committed", "unknown", or for an aborted transaction
// "aborted" if it has a copy and "lost" otherwise.
func (t ListedTransaction) Outcome(saved Transaction) string {
	d := kadm.DescribedTransaction{State: t.State, ProducerID: t.ProducerID, ProducerEpoch: t.Epoch}
	switch outcome(saved, d) {
	case outcomeOpen:
		return "open"
	case outcomeCommitted:
		return "committed"
	case outcomeAborted:
		if saved.HasCopy() {
			return "aborted"
		}
		return "lost"
	}
	return "unknown"
}

// Transactions lists, commits and aborts the transactions of exactly-once sinks, for administrative
// tools. It never initializes a transactional id. It is not safe for concurrent use.
type Transactions struct {
	config    client.Config
	txnClient *txnClient
}

// NewTransactions returns a Transactions. It does not connect. If an option is invalid, each method
// returns that error.
func NewTransactions(opts ...ClientOption) *Transactions {
	t := &Transactions{config: client.NewConfig()}
	for _, o := range opts {
		o.apply(&t.config)
	}
	t.txnClient = newTxnClient(&t.config)
	return t
}

// Close releases the connections. It neither commits nor aborts a transaction.
func (t *Transactions) Close() { t.txnClient.close() }

// List returns the open transactions of exactly-once sinks for which keep returns true, sorted by
// id. If ended is true, it also returns the ended transactions that the brokers still remember. It
// waits up to the StartTimeout for all brokers to respond, and returns an error instead of an
// incomplete list.
func (t *Transactions) List(ctx context.Context, ended bool, keep func(prefix string, name twophase.Name) bool) ([]ListedTransaction, error) {
	ctx, cancel := t.config.WithStartTimeout(ctx)
	defer cancel()
	states := []string{"Ongoing", "PrepareCommit", "PrepareAbort"}
	if ended {
		states = nil
	}
	found, err := t.txnClient.find(ctx, states, keep)
	if err != nil {
		return nil, err
	}
	if !ended {
		found = slices.DeleteFunc(found, func(l ListedTransaction) bool { return !l.Open() })
	}
	return found, nil
}

func newListed(d kadm.DescribedTransaction, version int16) ListedTransaction {
	l := ListedTransaction{State: d.State, Transaction: Transaction{
		ID: d.TxnID, ProducerID: d.ProducerID, Epoch: d.ProducerEpoch, EndTxn: version,
		Timeout: time.Duration(d.TimeoutMillis) * time.Millisecond,
	}}
	l.Prefix, l.Name, _ = ParseTransactionalID(d.TxnID)
	if d.StartTimestamp > 0 {
		l.Opened = time.UnixMilli(d.StartTimestamp)
	}
	for _, topic := range d.Topics.Sorted() {
		l.Topics = append(l.Topics, topic.Topic)
	}
	l.Partitions = partitionNames(d.Topics)
	return l
}

// Commit commits a transaction, waiting up to the StartTimeout. The error wraps
// connector.ErrTransactionLost if the transaction was aborted, and connector.ErrTransactionUnknown
// if its outcome cannot be determined.
//
// The caller must first commit the earlier transactions of the same subtask. With ExactlyOnce, the marker in this
// transaction would otherwise keep recovery from publishing their copies.
func (t *Transactions) Commit(ctx context.Context, txn Transaction) error {
	ctx, cancel := t.config.WithStartTimeout(ctx)
	defer cancel()
	return t.txnClient.commit(ctx, txn, func(time.Duration, error) {})
}

// Abort aborts a transaction if it is still open, waiting up to the StartTimeout. It never aborts a
// later transaction with the same transactional id.
func (t *Transactions) Abort(ctx context.Context, txn Transaction) error {
	ctx, cancel := t.config.WithStartTimeout(ctx)
	defer cancel()
	return t.txnClient.abort(ctx, txn)
}

// DecodeCommittable decodes a committable from a snapshot. It returns false if f is not the format
// of this package's sinks.
func DecodeCommittable(f codec.Format, data []byte) (c twophase.Committable[Transaction], ok bool, err error) {
	committables := committableCodec()
	if own := committables.Format(); f.ID != own.ID {
		return c, false, nil
	} else if f.Version > own.Version {
		return c, true, fmt.Errorf("committable written by a newer version of Weir (version %d, this program reads up to %d)", f.Version, own.Version)
	}
	c, err = committables.Decode(data)
	return c, true, err
}

// find returns the transactions of exactly-once sinks for which keep returns true, sorted by id.
// states filters the listing; nil selects all states. The transactions are described after they are
// listed, so their state may have changed. An id that the brokers have forgotten in between is
// omitted.
func (e *txnClient) find(ctx context.Context, states []string, keep func(prefix string, name twophase.Name) bool) ([]ListedTransaction, error) {
	listed, err := e.list(ctx, states)
	if err != nil {
		return nil, fmt.Errorf("list transactions: %w", err)
	}
	var ids []string
	for id := range listed {
		if prefix, name, ok := ParseTransactionalID(id); ok && keep(prefix, name) {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	version, err := e.version(ctx)
	if err != nil {
		return nil, err
	}
	described, err := e.describeAll(ctx, ids)
	if err != nil {
		return nil, err
	}
	var found []ListedTransaction
	for _, d := range described.Sorted() {
		if d.Err == nil {
			found = append(found, newListed(d, version))
		}
	}
	return found, nil
}

// list returns the transactions in the given states, or in all states if states is nil. It retries
// until every broker has responded, because a coordinator that is still loading does not know its
// transactions.
func (e *txnClient) list(ctx context.Context, states []string) (kadm.ListedTransactions, error) {
	cl, err := e.client(ctx, endTxnV2)
	if err != nil {
		return nil, err
	}
	adm := kadm.NewClient(cl)
	var listed kadm.ListedTransactions
	err = e.retryOnAllBrokers(ctx, "listed their transactions", func() (err error) {
		apis, err := requestAPIs(ctx, cl)
		if err == nil {
			err = apis.check(featureTwoPhase)
		}
		if err == nil {
			listed, err = adm.ListTransactions(ctx, nil, states)
		}
		return err
	})
	return listed, err
}

// retryOnAllBrokers repeats a request that goes to all brokers until every broker has responded.
func (e *txnClient) retryOnAllBrokers(ctx context.Context, what string, ask func() error) error {
	r := e.newRetrier(ctx, "listing Kafka transactions")
	defer r.End()
	var last error
	for {
		err := r.Try(ctx, func(context.Context) error { return ask() })
		if err == nil {
			return nil
		}
		if client.IsPermanent(err) {
			return e.config.Refused(err)
		}
		if ctx.Err() != nil && last != nil {
			err = last // The end of the context has cut this request short, which hides the cause.
		}
		last = err
		if backoff.Sleep(ctx, client.RetryPause) {
			continue
		}
		interrupted := e.config.Interrupted(ctx, err)
		answer := (*kerr.Error)(nil)
		switch {
		case interrupted != nil:
			return interrupted
		case !errors.As(err, &answer):
			return e.config.Unreachable(e.config.StartTimeout, err)
		default:
			return fmt.Errorf("not all brokers at %s %s within %v, and an incomplete list must not be used: %w", e.config.Addresses(), what, e.config.StartTimeout, err)
		}
	}
}

// describeAll returns the state of several transactional ids. The entry of an id that the brokers
// have forgotten has the error kerr.TransactionalIDNotFound.
func (e *txnClient) describeAll(ctx context.Context, ids []string) (kadm.DescribedTransactions, error) {
	if _, err := e.client(ctx, endTxnV2); err != nil {
		return nil, err
	}
	slices.Sort(ids)
	var described kadm.DescribedTransactions
	err := e.retryOnAllBrokers(ctx, "described their transactions", func() (err error) {
		described, err = e.describeOnce(ctx, ids...)
		for _, d := range described {
			if d.Err != nil && !errors.Is(d.Err, kerr.TransactionalIDNotFound) {
				err = errors.Join(err, d.Err)
			}
		}
		if err == nil && len(described) < len(ids) {
			err = kerr.CoordinatorNotAvailable // Some coordinators have not responded.
		}
		return err
	})
	return described, err
}
