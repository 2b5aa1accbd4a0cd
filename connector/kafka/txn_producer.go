package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// openTxnProducer creates the client of a transactional id. It does not connect.
func (p *txnOutput) openTxnProducer(id string, linger time.Duration, opts ...kgo.Opt) (*producer, error) {
	partitioner := markerPartitioner{p.config.markers(), p.targets.options.partitioner}
	opts = append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(p.config.timeout), kgo.RecordPartitioner(partitioner))
	return p.openProducer(linger, opts...)
}

// markerChunk returns a chunk with the record of a marker.
func (p *txnOutput) markerChunk(key markerKey, value []byte) *chunk {
	c := p.chunks.get(1)
	*c.add() = kgo.Record{Topic: p.config.markers(), Partition: markerPartition, Key: []byte(key.String()), Value: value}
	return c
}

// beginProducer creates a client and begins its transaction.
func (p *txnOutput) beginProducer(id string) (pr *producer, identity producerIdentity, err error) {
	if pr, err = p.openTxnProducer(id, defaultLinger); err != nil {
		return nil, identity, err
	}
	if identity, err = p.begin(pr, id); err != nil {
		pr.close()
		return nil, identity, err
	}
	return pr, identity, nil
}

// begin initializes the id of a new client and begins a transaction. The previous transaction of the id is aborted if
// it is still open. The brokers learn of the new transaction with its first record.
func (p *txnOutput) begin(pr *producer, id string) (identity producerIdentity, err error) {
	if identity, err = p.initialize(pr); err == nil {
		err = pr.client.BeginTransaction()
	}
	switch {
	case err == nil:
		return identity, nil
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		return identity, &TransactionTimeoutError{Timeout: p.config.timeout}
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		err = fmt.Errorf("%w; allow Write on the transactional ids with the prefix %q", err, p.config.prefix+".")
	}
	return identity, fmt.Errorf("kafka sink: begin transaction %s: %w", id, p.config.Refused(err))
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
