package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
)

// The EndTxn versions of the two transaction protocols. Up to version 4, ending a transaction keeps
// the producer epoch; from version 5 on, it increments the epoch. Brokers choose the protocol by
// the request version, not by the cluster's transaction.version.
const (
	endTxnV1 int16 = 4
	endTxnV2 int16 = 5
)

// minPause is the first pause between two tries of a request.
const minPause = 20 * time.Millisecond

// txnClient commits, aborts and describes transactions by their saved producer id and epoch. Its
// clients have no transactional id, so they cannot initialize that id, which would abort the
// transaction to be committed. It is not safe for concurrent use.
type txnClient struct {
	config *client.Config
	v1, v2 *kgo.Client
	// checked is the newest protocol, as a version of EndTxn, that the brokers are known to support.
	checked int16
}

func newTxnClient(c *client.Config) *txnClient { return &txnClient{config: c} }

// newRetrier is Config.NewRetrier with the job's configuration. A committer learns that
// configuration only from the context of its first call.
func (e *txnClient) newRetrier(ctx context.Context, operation string) client.Retrier {
	e.config = e.config.WithJobConfig(ctx)
	return e.config.NewRetrier(ctx, operation)
}

// client returns the client that sends EndTxn in the protocol of the version. With the
// first protocol it sends the newest version that the broker has; Kafka 3.7 has only 3.
func (e *txnClient) client(ctx context.Context, version int16) (*kgo.Client, error) {
	e.config = e.config.WithJobConfig(ctx)
	cl := &e.v2
	if version <= endTxnV1 {
		cl = &e.v1
	}
	if *cl == nil {
		least := new(kversion.Versions)
		if version >= endTxnV2 {
			least.SetMaxKeyVersion(int16(kmsg.EndTxn), version)
		}
		most := kversion.Stable()
		most.SetMaxKeyVersion(int16(kmsg.EndTxn), version)
		most.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), version) // the same protocol in the same version
		most.SetMaxKeyVersion(int16(kmsg.AddPartitionsToTxn), 3)    // Later versions are for brokers.
		opened, err := e.config.OpenWith([]kgo.Opt{kgo.RetryTimeoutFn(libraryRetryTimeout)}, []kgo.Opt{kgo.MinVersions(least), kgo.MaxVersions(most)})
		if err != nil {
			return nil, err
		}
		*cl = opened
	}
	return *cl, nil
}

// query sends a request that the client library divides among coordinators. For such a request, the
// library keeps using a coordinator that has gone down. query therefore closes the client unless a
// broker has answered, so that the next try looks the coordinators up again.
func (e *txnClient) query(ctx context.Context, send func(*kgo.Client) error) error {
	cl, err := e.client(ctx, endTxnV2)
	if err != nil {
		return err
	}
	if err = send(cl); err != nil && !errors.As(err, new(*kerr.Error)) {
		cl.Close()
		e.v2 = nil
	}
	return err
}

// describeOnce sends one DescribeTransactions request.
func (e *txnClient) describeOnce(ctx context.Context, ids ...string) (described kadm.DescribedTransactions, err error) {
	err = e.query(ctx, func(cl *kgo.Client) (err error) {
		described, err = kadm.NewClient(cl).DescribeTransactions(ctx, ids...)
		return err
	})
	return described, err
}

// libraryRetryTimeout is how long the client library repeats a request itself. It must not repeat
// requests to several brokers: a timeout during these repetitions hides the broker's error.
func libraryRetryTimeout(key int16) time.Duration {
	if key == int16(kmsg.ListTransactions) || key == int16(kmsg.DescribeTransactions) || key == int16(kmsg.DescribeProducers) {
		return time.Nanosecond // Zero would mean no limit.
	}
	return 30 * time.Second // The library's default.
}

func (e *txnClient) close() {
	for _, cl := range []*kgo.Client{e.v1, e.v2} {
		if cl != nil {
			cl.Close()
		}
	}
}

// check returns an error if the brokers do not support the transaction protocol of the EndTxn
// version. A successful result is cached.
func (e *txnClient) check(ctx context.Context, version int16) error {
	if e.checked >= max(version, endTxnV1) {
		return nil
	}
	// Any client will do. This client also lists and describes transactions.
	cl, err := e.client(ctx, endTxnV2)
	if err != nil {
		return err
	}
	apis, err := requestAPIs(ctx, cl)
	if err == nil {
		err = apis.check(featureTransactions)
	}
	if err == nil && version >= endTxnV2 {
		err = apis.check(featureTransactionsV2)
	}
	if err == nil {
		e.checked = max(version, endTxnV1)
	}
	return err
}

// version returns the EndTxn version for new transactions.
func (e *txnClient) version(ctx context.Context) (int16, error) {
	cl, err := e.client(ctx, endTxnV2)
	if err != nil {
		return 0, err
	}
	var apis brokerAPIs
	err = e.config.Await(ctx, "reading Kafka's transaction.version", func(ctx context.Context) (err error) {
		apis, err = requestAPIs(ctx, cl)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("read the cluster's transaction.version: %w", err)
	}
	return apis.endTxnVersion(), nil
}

// end sends one EndTxn request.
func (e *txnClient) end(ctx context.Context, t Transaction, commit bool) error {
	cl, err := e.client(ctx, t.EndTxn)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, client.RequestTimeout)
	defer cancel()
	if err := e.check(ctx, t.EndTxn); err != nil {
		return err
	}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID = t.ID
	req.ProducerID, req.ProducerEpoch = t.ProducerID, t.Epoch
	req.Commit = commit
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// commit commits a transaction. It retries until the outcome is known, the brokers refuse the
// request, or ctx ends. Retrying is safe because EndTxn is idempotent.
func (e *txnClient) commit(ctx context.Context, t Transaction, warn func(age time.Duration, err error)) error {
	r := e.newRetrier(ctx, "committing a Kafka transaction")
	defer r.End()
	next := time.Now().Add(e.config.WarnAfter)
	remind := func(err error) {
		if now := time.Now(); now.After(next) {
			next = now.Add(warnEvery)
			warn(now.Sub(t.Opened), err)
		}
	}
	var last error
	for delay := backoff.New(minPause, e.config.MaxPause); ; {
		err := r.Try(ctx, func(ctx context.Context) error { return e.end(ctx, t, true) })
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("commit of transaction %s did not complete: %w", t, e.config.RetryError(ctx, cmp.Or(last, err)))
		case isTxnEnded(err):
			// The error does not show the outcome: an earlier request, even of another attempt, may have committed.
			again, err := e.resolve(ctx, t, err)
			if !again {
				return err
			}
		case client.IsPermanentTxnError(err):
			return fmt.Errorf("commit of transaction %s: %w", t, e.config.Refused(err))
		}
		last = err
		remind(err)
		delay.Wait(ctx)
	}
}

// warnEvery is the interval between warnings about a commit that keeps failing.
const warnEvery = time.Minute

// isTxnEnded reports whether err means that the brokers have no open transaction with this producer
// id and epoch. The transaction may have been committed or aborted.
func isTxnEnded(err error) bool {
	for _, over := range []error{
		kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState,
		kerr.InvalidProducerIDMapping, kerr.UnknownProducerID, kerr.TransactionalIDNotFound,
	} {
		if errors.Is(err, over) {
			return true
		}
	}
	return false
}

// retryRequest repeats a request while it fails with a transient error, until ctx ends.
func (e *txnClient) retryRequest(ctx context.Context, operation string, request func(context.Context) error) error {
	r := e.newRetrier(ctx, operation)
	defer r.End()
	for delay := backoff.New(minPause, e.config.MaxPause); ; {
		err := r.Try(ctx, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, client.RequestTimeout)
			defer cancel()
			return request(ctx)
		})
		if err == nil || isTxnEnded(err) || client.IsPermanentTxnError(err) {
			return err
		}
		if !delay.Wait(ctx) {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// resolve determines the outcome of a transaction whose commit failed with cause, an error for
// which isTxnEnded is true. If again is true, the caller must repeat the commit. Otherwise a nil
// error means that the transaction is committed.
func (e *txnClient) resolve(ctx context.Context, t Transaction, cause error) (again bool, err error) {
	became, d, err := e.lookUpOutcome(ctx, t)
	switch {
	case ctx.Err() != nil:
		return false, fmt.Errorf("outcome of transaction %s: %w", t, ctx.Err())
	case became == outcomeCommitted:
		return false, nil
	case became == outcomeOpen:
		return true, nil
	case errors.Is(err, kerr.TransactionalIDNotFound):
		return false, unknownOutcomeError(t, cause, e.unknownIDCause())
	case err != nil:
		return false, unknownOutcomeError(t, cause, err.Error())
	case became == outcomeAborted:
		return false, fmt.Errorf("%w (the commit returned %w); %s", lostError(t, d, time.Now()), cause, lostAdvice(t))
	default:
		return false, unknownOutcomeError(t, cause, fmt.Sprintf("state %s, producer %d epoch %d", d.State, d.ProducerID, d.ProducerEpoch))
	}
}

// lookUpOutcome returns the outcome of a transaction according to DescribeTransactions or, failing
// that, its commit proof (see Witness). err is the error of DescribeTransactions.
func (e *txnClient) lookUpOutcome(ctx context.Context, t Transaction) (became txnOutcome, d kadm.DescribedTransaction, err error) {
	d, err = e.describe(ctx, t.ID)
	if ctx.Err() != nil {
		return outcomeUnknown, d, ctx.Err()
	}
	if err == nil {
		became = outcome(t, d)
	}
	if became != outcomeCommitted && became != outcomeOpen && e.hasCommitProof(ctx, t) {
		became = outcomeCommitted
	}
	return became, d, err
}

// inspect returns an error if a commit is certain to fail. It returns nil if the state of the id is
// inconclusive, because the response to a commit may still reveal the outcome.
func (e *txnClient) inspect(ctx context.Context, t Transaction) error {
	became, d, err := e.lookUpOutcome(ctx, t)
	switch {
	case ctx.Err() != nil:
		return e.config.RetryError(ctx, err)
	case became == outcomeCommitted || became == outcomeOpen:
		return nil
	case errors.Is(err, kerr.TransactionalIDNotFound):
		return fmt.Errorf("%w: %s: %s", connector.ErrTransactionUnknown, t, e.unknownIDCause())
	case err != nil:
		return fmt.Errorf("outcome of transaction %s: %w", t, client.MarkFatal(err))
	case became == outcomeAborted:
		return fmt.Errorf("%w; %s", lostError(t, d, time.Now()), lostAdvice(t))
	}
	return nil
}

// unknownIDCause lists the possible reasons why the brokers do not know a transactional id.
func (e *txnClient) unknownIDCause() string {
	return fmt.Sprintf("the brokers at %s do not know the transactional id: they have forgotten it, or the transaction was written to a different cluster", e.config.Addresses())
}

// lostAdvice ends the message about an aborted transaction.
func lostAdvice(t Transaction) string {
	if t.HasCopy() {
		return "start the job, which publishes the transaction's copy"
	}
	return "the transaction has no copy; to prevent such a loss, use kafka.ExactlyOnce"
}

// lostError returns the error for an aborted transaction. The brokers do not abort a transaction on
// their own before its timeout, so the time indicates the cause.
func lostError(t Transaction, d kadm.DescribedTransaction, now time.Time) error {
	why := "most likely because it was not committed within its timeout"
	if now.Before(t.Opened.Add(t.Timeout)) {
		why = "before its timeout: manually, or by another program that used its id"
	}
	return fmt.Errorf("%w: %s was aborted, %s (state %s, epoch %d)", connector.ErrTransactionLost, t, why, d.State, d.ProducerEpoch)
}

func unknownOutcomeError(t Transaction, cause error, found string) error {
	return fmt.Errorf("%w: %s: the commit returned %w; %s", connector.ErrTransactionUnknown, t, cause, found)
}

type txnOutcome int

const (
	outcomeUnknown txnOutcome = iota
	outcomeCommitted
	outcomeAborted
	outcomeOpen
)

// outcome derives the outcome of a transaction from the state of its transactional id. With the
// second protocol, ending a transaction increments the epoch. An abort after the timeout increments
// it in both protocols.
func outcome(t Transaction, d kadm.DescribedTransaction) txnOutcome {
	if d.ProducerID != t.ProducerID {
		return outcomeUnknown // The state is that of another producer, and says nothing about t.
	}
	after := t.Epoch
	if t.EndTxn >= endTxnV2 {
		after++
	}
	switch d.State {
	case "Ongoing":
		if d.ProducerEpoch == t.Epoch {
			return outcomeOpen
		}
	case "PrepareCommit":
		if d.ProducerEpoch == t.Epoch || d.ProducerEpoch == after {
			return outcomeOpen // The commit is decided, and EndTxn will succeed soon.
		}
	case "CompleteCommit":
		if d.ProducerEpoch == after {
			return outcomeCommitted
		}
	case "PrepareAbort", "CompleteAbort", "PrepareEpochFence":
		// With the second protocol, Kafka 4.0.0 increments the epoch twice when it aborts a
		// transaction that has timed out. No later transaction of the id ends at that epoch.
		if d.ProducerEpoch >= t.Epoch && d.ProducerEpoch <= after+1 {
			return outcomeAborted
		}
	}
	return outcomeUnknown
}

// describe returns the state of a transactional id.
func (e *txnClient) describe(ctx context.Context, id string) (d kadm.DescribedTransaction, err error) {
	if _, err := e.client(ctx, endTxnV2); err != nil { // An invalid configuration is not retried.
		return d, err
	}
	err = e.retryRequest(ctx, "describing a Kafka transaction", func(ctx context.Context) error {
		if err := e.check(ctx, endTxnV1); err != nil {
			return err
		}
		described, err := e.describeOnce(ctx, id)
		if err == nil {
			d, err = described.On(id, nil)
		}
		return cmp.Or(err, d.Err)
	})
	return d, err
}

// awaitControlRecords returns the state of a transactional id once its coordinator has no more control records to
// write. The state is the zero value if the brokers have forgotten the id.
func (e *txnClient) awaitControlRecords(ctx context.Context, id string) (kadm.DescribedTransaction, error) {
	for delay := backoff.New(minPause, e.config.MaxPause); ; {
		d, err := e.describe(ctx, id)
		switch {
		case errors.Is(err, kerr.TransactionalIDNotFound):
			return kadm.DescribedTransaction{}, nil
		case err != nil:
			return d, fmt.Errorf("kafka sink: describe transaction %s: %w", id, client.MarkFatal(err))
		case !strings.HasPrefix(d.State, "Prepare"):
			return d, nil
		case !delay.Wait(ctx):
			return d, fmt.Errorf("kafka sink: transaction %s is still in state %s: %w", id, d.State, ctx.Err())
		}
	}
}

// abort aborts exactly this transaction, if it is still open.
func (e *txnClient) abort(ctx context.Context, t Transaction) error {
	r := e.newRetrier(ctx, "aborting a Kafka transaction")
	defer r.End()
	var last error
	for delay := backoff.New(minPause, e.config.MaxPause); ; {
		err := r.Try(ctx, func(ctx context.Context) error { return e.end(ctx, t, false) })
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("abort of transaction %s did not complete: %w", t.ID, e.config.RetryError(ctx, cmp.Or(last, err)))
		case isTxnEnded(err):
			d, err := e.describe(ctx, t.ID)
			if err != nil && !errors.Is(err, kerr.TransactionalIDNotFound) {
				return fmt.Errorf("abort of transaction %s: %w", t.ID, client.MarkFatal(err))
			}
			if err != nil || outcome(t, d) != outcomeOpen {
				return nil // An id that the broker has forgotten has no open transaction.
			}
		case client.IsPermanentTxnError(err):
			return fmt.Errorf("abort of transaction %s: %w", t.ID, e.config.Refused(err))
		}
		last = err
		delay.Wait(ctx)
	}
}
