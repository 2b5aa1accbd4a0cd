package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/storage"
)

// commitWithCopies commits transactions that have copies. The engine passes them in the order of their checkpoints,
// and all from one attempt.
func (c *committer) commitWithCopies(ctx context.Context, committables []committable) error {
	txns := transactionsOf(committables)
	for from, to := 0, 0; from < len(txns); from = to {
		for to < len(txns) && committables[to].Checkpoint == committables[from].Checkpoint {
			to++
		}
		committed, failed, err := c.commitCheckpoint(ctx, txns[from:to])
		if err != nil {
			return err
		}
		if len(failed) == 0 {
			continue
		}
		if committables[from].Attempt == c.ctx.Attempt() {
			// The writers have produced newer records, which the copy would follow in each partition.
			return fmt.Errorf("kafka sink: Kafka has aborted transaction %s, or does not know its outcome; nothing is lost, because the next attempt publishes its copy; "+
				"if this repeats, raise kafka.TransactionTimeout or find out why checkpoints are slow", failed[0])
		}
		// This is recovery, so no writer runs yet. The later checkpoints are published from their copies too, because
		// the markers in their transactions would pass the missing records.
		if err := c.republish(ctx, txns, slices.Concat(txns[:from], committed)); err != nil {
			return err
		}
		break
	}
	killpoint.Reach("kafkacopy.confirmed")
	c.deleteCopies(ctx, txns)
	return nil
}

// commitCheckpoint commits the transactions of one checkpoint, and confirms those that Kafka has committed. The
// others are aborted, or their outcome is unknown.
func (c *committer) commitCheckpoint(ctx context.Context, txns []Transaction) (committed, failed []Transaction, err error) {
	written := c.partitionsOf(ctx, txns)
	var mu sync.Mutex
	err = concurrent.Each(ctx, concurrentTransactions, txns, func(ctx context.Context, t Transaction) error {
		txnClient, release := c.coordinator.lanes.acquire(t)
		defer release()
		killpoint.Reach("commit.send")
		// The job reports a commit that keeps failing, and no further warning is due, because nothing can be lost.
		err := txnClient.commit(ctx, t, func(time.Duration, error) {})
		// A lost or unknown transaction is a result, because its copy replaces it. After any other error, the transaction
		// may still be open, and the next attempt repeats the commit.
		if err != nil && !isLostOrUnknown(err) {
			return fmt.Errorf("kafka sink: %w", err)
		}
		killpoint.Reach("commit.sent")
		connector.ReportProgress(ctx)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			committed = append(committed, t)
		} else {
			failed = append(failed, t)
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	_, err = c.hanging.confirm(ctx, written, kgo.TryCommit, committed...)
	return committed, failed, err
}

func isLostOrUnknown(err error) bool {
	return errors.Is(err, connector.ErrTransactionLost) || errors.Is(err, connector.ErrTransactionUnknown)
}

// deleteCopies deletes the segments and the notes of transactions whose records are published.
func (c *committer) deleteCopies(ctx context.Context, txns []Transaction) {
	var files []segmentlog.File
	for _, t := range txns {
		files = append(files, t.copy.log.Files()...)
	}
	err := errors.Join(segmentlog.Delete(ctx, c.blobs, files), c.notes.deleteStored(ctx))
	if err != nil && ctx.Err() == nil {
		c.ctx.Logger().Warn("cannot delete the copies of committed transactions; the next attempt deletes them", "error", err)
	}
}

// sweepCopies deletes the segments and the notes of other attempts. The restored snapshot no longer needs them,
// because the engine sweeps only after its commits.
func (c *committer) sweepCopies(ctx context.Context, stillNewest func() error) error {
	own := segmentlog.AttemptName(c.ctx.Lineage(), c.ctx.Attempt()) + "-"
	var stale []string
	err := c.blobs.List(ctx, "", func(name string, _ int64) error {
		for _, dir := range []string{segmentlog.Dir, notesDir} {
			if file, ok := strings.CutPrefix(name, dir); ok && !strings.HasPrefix(file, own) {
				stale = append(stale, name)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("kafka sink: list the copies of transactions: %w", err)
	}
	if len(stale) == 0 {
		return nil
	}
	// If no newer attempt existed during the listing, all stale files belong to earlier attempts.
	if err := stillNewest(); err != nil {
		return err
	}
	if err := concurrent.Each(ctx, storage.MaxRequests, stale, c.blobs.Delete); err != nil {
		return fmt.Errorf("kafka sink: delete the copies that an earlier attempt has left: %w", err)
	}
	return nil
}

// checkMarkerTopic creates the marker topic if necessary, and checks that a recovery could read it.
func (c *committer) checkMarkerTopic(ctx context.Context) error {
	config := c.config.withJobConfig(ctx)
	admin, err := config.Open()
	if err != nil {
		return err
	}
	defer admin.Close()
	markers := markerTopic{config.markers(), &config.Config, admin}
	if err := markers.ensure(ctx, config.topic); err != nil {
		return explainMarkersOfCopies(err)
	}
	markers.warnOfFewReplicas(ctx, c.ctx.Logger(), config.topic)
	partition, err := markers.locate(ctx)
	if err == nil {
		_, err = partition.fetch(ctx, partition.end)
	}
	return explainMarkersOfCopies(markers.explain(err))
}

// explainMarkersOfCopies adds the alternatives to a permanent error of the marker topic. It returns other errors, and
// nil, unchanged.
func explainMarkersOfCopies(err error) error {
	if !errors.Is(err, connector.ErrFatal) {
		return err
	}
	return fmt.Errorf("%w. kafka.ExactlyOnce records in that topic what it has published; kafka.MarkerTopic names another topic, "+
		"and kafka.TwoPhase needs none, but loses output if the job is down for longer than the transaction timeout", err)
}
