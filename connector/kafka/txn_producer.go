package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// beginProducer creates a client, initializes the id and begins a transaction. The previous
// transaction of the id is aborted if it is still open. The brokers learn of the new transaction
// with its first record.
func (p *txnOutput) beginProducer(id string, opts ...kgo.Opt) (pr *producer, identity producerIdentity, err error) {
	pr, err = p.openProducer(append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(p.config.timeout))...)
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
		return nil, identity, fmt.Errorf("kafka sink: begin transaction %s: %w", id, p.config.Refused(err))
	}
	return pr, identity, nil
}

// initialize waits until a new client has its producer id and epoch. A client that has tried to end
// a transaction must not be passed, because it can refuse permanently without asking a broker.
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
