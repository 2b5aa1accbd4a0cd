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

// A sink with ExactlyOnce or TwoPhase writes one transaction per subtask and checkpoint. A transaction is committed
// only after a completed checkpoint lists it, and that checkpoint also has the positions of the input. Recovery commits
// what the restored checkpoint lists, aborts the other open transactions, and reads on from those positions. A crash
// in any step therefore neither loses nor repeats a record:
//
//  1. The subtask produces its records (participant.Write). After a crash, no checkpoint lists the transaction, so the
//     sweep aborts it and the input is read again. Consumers of committed records have seen nothing.
//  2. At the barrier, the subtask waits until the brokers have all records, and passes the id, the producer id and the
//     epoch to the checkpoint (participant.PreCommit). With ExactlyOnce, it also produces a marker, and waits until
//     its copy of the records is durable. The transaction stays open. A crash has the result of step 1.
//  3. The engine stores the checkpoint. If recovery restores it, step 4 follows. Otherwise step 1 applies.
//  4. The committer commits with the stored producer id and epoch, so any process can do it (txnClient.commit). After
//     a crash, recovery commits all listed transactions again, which has no effect on those that are committed.
//  5. The committer confirms that the commit has reached all partitions (hangingCheck), and only then deletes the
//     copy. After a crash, steps 4 and 5 are repeated. A committed transaction needs no copy for that.
//  6. A later checkpoint that no longer lists the transaction completes. Only then does the subtask reuse the id,
//     because the brokers remember only the last transaction of an id, and step 4 could not learn the outcome.
//
// Step 4 fails if the job was down for longer than the transaction timeout, because Kafka has then aborted the
// transaction. ExactlyOnce publishes the copy instead; see copy.go. TwoPhase reports the loss, and recovery is refused.
// A crash while step 5 repairs a commit can also need the user's decision; see hangingNote.
//
// WriteAhead has other steps; see publisher.

// committer is the committer of a sink with ExactlyOnce or TwoPhase. It follows each committable and not the sink's
// options, so a job can change between the two without a suspend.
//
// It reports a commit only when that has reached all partitions. Until then, checkpoints list the transaction and no
// writer reuses its id. If the brokers refuse that check, the sink warns and trusts the coordinator; see hangingCheck.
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
	coord, err := newCoordinator(ctx, config)
	if err != nil {
		return nil, err
	}
	twoPhase, err := twophase.Sink(givenCoordinator{coordinator: coord}).NewCommitter(ctx)
	if err != nil {
		return nil, err
	}
	blobs := ctx.SinkStorage()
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
	// A lost transaction does not stop the commits of the others, which must still be confirmed.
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

// Inspect implements connector.Inspector. The outcome of a transaction with a copy cannot cause a loss. A copy that is
// missing is found only by Commit, and only if it is needed.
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
