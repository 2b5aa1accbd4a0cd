package kafka

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/storage"
)

// committer is the committer of a sink with ExactlyOnce or TwoPhase. It follows each committable and not the sink's
// options, so a job can change between the two without a suspend.
//
// It reports a commit only when that has reached all partitions. Until then, checkpoints list the transaction and no
// writer reuses its id.
type committer struct {
	ctx    connector.CommitterContext
	config *sinkConfig
	// twoPhase commits the transactions without a copy, and aborts those that no snapshot lists. It calls coordinator.
	twoPhase    connector.Committer[committable]
	coordinator *coordinator
	hanging     hangingCheck
	// blobs holds the copies and the notes.
	blobs storage.Blobs
	notes hangingNotes
	// checkedMarkers is true once a sweep has checked the marker topic.
	checkedMarkers bool
}

// givenCoordinator is a protocol for a committer whose coordinator exists already.
type givenCoordinator struct {
	protocol
	coordinator *coordinator
}

func (g givenCoordinator) NewCoordinator(connector.CommitterContext) (twophase.Coordinator[Transaction], error) {
	return g.coordinator, nil
}

func newCommitter(ctx connector.CommitterContext, config *sinkConfig) (connector.Committer[committable], error) {
	blobs, err := sinkStorage(ctx)
	if err != nil {
		return nil, err
	}
	coord, err := newCoordinator(ctx, config)
	if err != nil {
		return nil, err
	}
	twoPhase, err := twophase.Sink(givenCoordinator{coordinator: coord}).NewCommitter(ctx)
	if err != nil {
		return nil, err
	}
	c := &committer{ctx: ctx, config: config, twoPhase: twoPhase, coordinator: coord, blobs: blobs, notes: hangingNotes{blobs: blobs}}
	c.hanging = hangingCheck{txnClient: coord.txnClient, log: ctx.Logger(), beforeCommit: c.notes.store}
	return c, nil
}

// haveCopies reports whether the transactions have copies. Those of one call come from one attempt, so they agree.
func haveCopies(committables []committable) bool {
	return !slices.ContainsFunc(committables, func(c committable) bool { return !c.Txn.HasCopy() })
}

func transactionsOf(committables []committable) []Transaction {
	txns := make([]Transaction, len(committables))
	for i := range committables {
		txns[i] = committables[i].Txn
	}
	return txns
}

// Commit implements connector.Committer.
func (c *committer) Commit(ctx context.Context, committables []committable) error {
	if haveCopies(committables) {
		return c.commitWithCopies(ctx, committables)
	}
	// All transactions are committed before any is confirmed, so that none times out while a partition has no leader.
	written := c.partitionsOf(ctx, transactionsOf(committables))
	c.coordinator.committed = nil
	failed := c.twoPhase.Commit(ctx, committables)
	_, err := c.hanging.confirm(ctx, written, kgo.TryCommit, c.coordinator.committed...)
	return cmp.Or(err, failed)
}

// partitionsOf returns the partitions to confirm. It must precede the commits, after which the brokers forget them.
func (c *committer) partitionsOf(ctx context.Context, txns []Transaction) kadm.TopicsSet {
	if written, known := c.config.written.of(txns); known {
		return written
	}
	return c.hanging.partitions(ctx, txns...)
}

// Inspect implements connector.Inspector. The outcome of a transaction with a copy cannot cause a loss.
func (c *committer) Inspect(ctx context.Context, committables []committable) error {
	if haveCopies(committables) {
		return nil
	}
	return c.twoPhase.(connector.Inspector[committable]).Inspect(ctx, committables)
}

// Sweep implements connector.Committer. The first sweep also checks the marker topic. It follows the restored
// commits, so a job that is refused here has lost nothing.
func (c *committer) Sweep(ctx context.Context, stillNewest func() error) error {
	if err := c.twoPhase.Sweep(ctx, stillNewest); err != nil {
		return err
	}
	if c.config.keepsCopies() && !c.checkedMarkers {
		if err := c.checkMarkerTopic(ctx); err != nil {
			return err
		}
		c.checkedMarkers = true
	}
	return c.sweepCopies(ctx, stillNewest)
}

// Close implements connector.Committer.
func (c *committer) Close() error { return c.twoPhase.Close() }
