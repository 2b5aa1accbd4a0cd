package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// maxIdleProducers bounds the clients that a subtask keeps. It has more than three
// transactional ids only after commits have lagged behind.
const maxIdleProducers = 8

// idleProducer is the client of a pre-committed transaction. A client is bound to its
// transactional id, so it is kept, with its connections, until the id is used again.
type idleProducer struct {
	*producer
	last Transaction
}

// park keeps the client of the current transaction, which has been pre-committed. The client sends
// no request for its transactional id until beginProducer reuses it.
func (p *transactor) park(txn Transaction) {
	for id, idle := range p.idle {
		// A client does not notice that the cluster has changed its transaction protocol.
		if idle.last.EndTxn != txn.EndTxn {
			idle.close()
			delete(p.idle, id)
		}
	}
	if len(p.idle) >= maxIdleProducers {
		p.release()
		return
	}
	p.idle[txn.ID], p.current = idleProducer{p.current.producer, txn}, nil
}

// beginProducer returns a client that has begun a transaction under a new epoch of the
// id. The previous transaction of the id must be committed.
func (p *transactor) beginProducer(id string) (*producer, error) {
	if idle, ok := p.idle[id]; ok {
		delete(p.idle, id)
		if p.restart(idle) {
			return idle.producer, nil
		}
		idle.close()
	}
	pr, _, err := p.beginNewProducer(id)
	return pr, err
}

// beginNewProducer creates a client, initializes the id and begins a transaction. The brokers
// learn of the transaction with its first record.
func (p *txnOutput) beginNewProducer(id string, opts ...kgo.Opt) (pr *producer, identity producerIdentity, err error) {
	pr, err = p.openProducer(append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(p.config.timeout), kgo.MaxVersions(p.producerVersions()))...)
	if err != nil {
		return nil, identity, err
	}
	if identity, err = p.initialize(pr); err == nil {
		err = pr.client.BeginTransaction()
	}
	if err != nil {
		pr.close()
		if errors.Is(err, kerr.InvalidTransactionTimeout) {
			return nil, identity, &TransactionTimeoutError{Timeout: p.config.timeout}
		}
		if errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
			err = fmt.Errorf("%w; allow Write on the transactional ids with the prefix %q", err, p.config.prefix+".")
		}
		return nil, identity, fmt.Errorf("kafka sink: begin transaction %s: %w", id, p.config.refused(err))
	}
	return pr, identity, nil
}

// restart begins the next transaction on an idle client. It returns false if the client
// cannot be used, in which case a new client takes its place.
//
// The committer has ended the last transaction, so the client still considers it open.
// A commit with a canceled context sends nothing and leaves the outcome unconfirmed. The
// client library recovers from that by initializing the id again, after which an abort
// only resets the client's own state.
func (p *transactor) restart(idle idleProducer) bool {
	canceled, cancel := context.WithCancel(idle.produced.ctx)
	cancel()
	if idle.produced.failure() != nil || !errors.Is(idle.client.EndTransaction(canceled, kgo.TryCommit), context.Canceled) {
		return false
	}
	if now, err := p.initialize(idle.producer); err != nil || !now.follows(idle.last) {
		return false
	}
	idle.produced.forgetIdentity()
	// All clients of the subtask must see new partitions at about the same time.
	idle.client.ForceMetadataRefresh()
	return idle.client.EndTransaction(idle.produced.ctx, kgo.TryAbort) == nil && idle.client.BeginTransaction() == nil
}

// follows reports whether the transactional id was initialized after t had ended. Only then is it
// impossible to mistake a request or description of the next transaction for one of t.
func (i producerIdentity) follows(t Transaction) bool {
	ended := int(t.Epoch)
	if t.EndTxn >= endTxnV2 {
		ended++
	}
	return i.id != t.ProducerID || int(i.epoch) > ended
}

// initialize waits until the client has its producer id and epoch.
func (p *txnOutput) initialize(pr *producer) (now producerIdentity, err error) {
	err = p.txnClient.retryRequest(pr.produced.ctx, "beginning a Kafka transaction", func(ctx context.Context) (err error) {
		now.id, now.epoch, err = pr.client.ProducerID(ctx)
		return err
	})
	if refused := pr.produced.failure(); refused != nil {
		return now, refused
	}
	return now, err
}

// producerVersions limits InitProducerID to version 2, the last without the previous
// epoch. With that field, a broker with the second protocol takes the request for a
// repetition and does not raise the epoch.
func (p *txnOutput) producerVersions() *kversion.Versions {
	versions := kversion.Stable()
	if own := p.targets.options.maxVersions; own != nil {
		versions = new(kversion.Versions)
		own.EachMaxKeyVersion(versions.SetMaxKeyVersion)
	}
	oldest, _ := p.targets.apis.versions(kmsg.InitProducerID)
	if newest, _ := versions.LookupMaxKeyVersion(int16(kmsg.InitProducerID)); newest > 2 {
		versions.SetMaxKeyVersion(int16(kmsg.InitProducerID), max(2, oldest))
	}
	return versions
}
