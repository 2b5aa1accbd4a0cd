package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
)

// concurrentRepublishers is the number of subtasks whose copies are published at once. Each takes its own clients,
// and up to 24 MiB for the segments that it reads and sends.
const concurrentRepublishers = 8

// republish publishes the copies of the restored transactions that Kafka has not committed. txns holds all
// transactions of the snapshot, and confirmed those that are known to be committed in all their partitions. No writer
// may be running.
//
// The error joins a *connector.CommitError, with an index of txns, for each transaction whose copy is lost.
func (c *committer) republish(ctx context.Context, txns, confirmed []Transaction) error {
	isConfirmed := map[*txnCopy]bool{}
	for _, t := range confirmed {
		isConfirmed[t.copy] = true
	}
	// A marker is final only when its transaction has ended. A paused process could still commit an open transaction
	// after the copy is published.
	ended, err := c.endAll(ctx, txns, isConfirmed)
	if err != nil {
		return err
	}
	killpoint.Reach("kafkacopy.aborted")
	var checking sync.Mutex
	var subtasks []*republisher
	byKey := map[subtaskKey]*republisher{}
	for i, t := range txns {
		if isConfirmed[t.copy] {
			continue
		}
		committed, err := c.checkPartitions(ctx, t, ended[t.copy])
		if err != nil {
			return err
		}
		if committed {
			continue
		}
		prefix, key := t.writtenBy()
		if byKey[key] == nil {
			byKey[key] = &republisher{committer: c, key: key, publisher: newPublisher(c.ctx, c.config.forCopies(prefix, t.copy.markerTopic), &checking)}
			subtasks = append(subtasks, byKey[key])
		}
		byKey[key].pending = append(byKey[key].pending, pendingCopy{t, i})
	}
	err = concurrent.Each(ctx, concurrentRepublishers, subtasks, func(ctx context.Context, r *republisher) error { return r.run(ctx) })
	if err != nil {
		return err
	}
	return c.report(subtasks)
}

// forCopies returns the configuration of a publisher for the copies that a sink with this prefix and marker topic
// has written. All processes must use the same transactional id for them, even if the job's code has changed.
func (c *sinkConfig) forCopies(prefix, markerTopic string) *sinkConfig {
	changed := *c
	changed.writeAhead = true
	changed.prefix = prefix
	changed.markerTopic = markerTopic
	return &changed
}

// endAll aborts the transactions that are not confirmed, and waits until the coordinators have written the control
// records of all. It returns the state of each transactional id.
func (c *committer) endAll(ctx context.Context, txns []Transaction, isConfirmed map[*txnCopy]bool) (map[*txnCopy]kadm.DescribedTransaction, error) {
	var mu sync.Mutex
	ended := map[*txnCopy]kadm.DescribedTransaction{}
	err := concurrent.Each(ctx, concurrentTransactions, txns, func(ctx context.Context, t Transaction) error {
		txnClient, release := c.coordinator.lanes.acquire(t)
		defer release()
		if !isConfirmed[t.copy] {
			if err := txnClient.abort(ctx, t); err != nil {
				return fmt.Errorf("kafka sink: %w", err)
			}
		}
		state, err := txnClient.awaitControlRecords(ctx, t.ID)
		mu.Lock()
		defer mu.Unlock()
		ended[t.copy] = state
		return err
	})
	return ended, err
}

// checkPartitions makes sure that a transaction which has ended is open in none of its partitions, so that its
// marker has the outcome of its records. state is that of its id. It reports whether the transaction is committed.
func (c *committer) checkPartitions(ctx context.Context, t Transaction, state kadm.DescribedTransaction) (committed bool, err error) {
	var topics kadm.TopicsSet
	for _, topic := range t.Topics {
		topics.Add(topic)
	}
	switch outcome(t, state) {
	case outcomeCommitted:
		// An earlier attempt has committed it, and the brokers have only forgotten the transactions before it.
		_, err := c.hanging.confirm(ctx, topics, kgo.TryCommit, t)
		return true, err
	case outcomeAborted:
		// The records would block consumers permanently, and so hide the copy. The abort has raised the epoch.
		_, err := c.hanging.confirm(ctx, topics, kgo.TryAbort, Transaction{ID: t.ID, ProducerID: t.ProducerID, Epoch: state.ProducerEpoch})
		return false, err
	}
	open, err := c.hanging.openTransactions(ctx, topics)
	if err != nil || len(open.of(t)) == 0 {
		return false, err
	}
	// The remedy is an abort, although the other partitions may be committed.
	if err := c.notes.store(ctx, t, open.of(t)); err != nil {
		return false, err
	}
	return false, hangingError(t, open.of(t), errors.New("its outcome is unknown"))
}

// report logs what was published, and returns the losses.
func (c *committer) report(subtasks []*republisher) error {
	var records int64
	var losses []error
	for _, r := range subtasks {
		records += r.records
		losses = append(losses, r.losses...)
	}
	if records > 0 {
		c.ctx.Count("recordsRepublished", records)
		c.ctx.Logger().Info("published the copies of transactions that Kafka has not committed", "records", records)
	}
	return errors.Join(losses...)
}

// pendingCopy is a transaction whose copy may have to be published.
type pendingCopy struct {
	Transaction
	// index is that of the committable.
	index int
}

// republisher publishes the copies of one subtask, in order.
type republisher struct {
	committer *committer
	publisher *publisher
	key       subtaskKey
	pending   []pendingCopy
	// marker is the stored marker, as last read or written.
	marker writeahead.Marker

	// records counts the published records. losses has a *connector.CommitError for each copy that is not published.
	records int64
	losses  []error
}

func (r *republisher) run(ctx context.Context) error {
	defer r.publisher.discard()
	for len(r.pending) > 0 {
		// Each try after an error fences other processes and reads the marker again.
		err := segmentlog.RetryWatched(ctx, "publishing the copy of a Kafka transaction", func(progress func()) error {
			return r.publisher.inSession(ctx, func(s *publishSession) error { return r.publishNext(s, progress) })
		})
		if errors.Is(err, segmentlog.ErrLost) {
			r.abandon(err)
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// publishNext publishes one batch of the first pending copy, or drops that copy if the marker has passed it.
func (r *republisher) publishNext(s *publishSession, progress func()) error {
	// Only the initialization of the id keeps another process from publishing after the marker is read.
	if s.producer == nil {
		if err := s.claim(r.key); err != nil {
			return err
		}
	}
	ctx, t := s.ctx.Context(), r.pending[0]
	r.marker = s.marker
	if err := r.checkMarker(ctx, t.Transaction, s.markedByOperator); err != nil {
		return err
	}
	files := t.copy.log.Files()
	from := t.copy.published(r.marker)
	if from == len(files) {
		r.pending = r.pending[1:]
		return nil
	}
	to := endOfBatch(files, from)
	scanEntry, err := s.entryScanner(t.copy.log.Format)
	if err != nil {
		return err
	}
	var records int64
	batch := func(ctx context.Context, fn func([]byte, int64) error) error {
		count := func(record []byte, timestamp int64) error {
			records++
			return fn(record, timestamp)
		}
		return segmentlog.Scan(ctx, r.committer.blobs, files[from:to], func(error) { progress() },
			func(entry []byte, timestamp int64) error { return scanEntry(entry, timestamp, count) })
	}
	err = s.publish(batch, t.copy.markerAfter(to))
	if errors.Is(err, segmentlog.ErrLost) {
		return r.confirmLoss(s, err)
	}
	if err != nil {
		return err
	}
	killpoint.Reach("kafkacopy.published")
	r.records += records
	connector.ReportProgress(ctx)
	return nil
}

// recordFunc receives a record in the format of logRecordCodec, which it may retain.
type recordFunc = func(record []byte, timestamp int64) error

// entryScanner returns a function that calls fn with each record of an entry of a log in this format.
func (s *publishSession) entryScanner(f codec.Format) (func(entry []byte, timestamp int64, fn recordFunc) error, error) {
	if batches := batchFormat(); f.ID != batches.ID || f.Version != batches.Version {
		return func(entry []byte, timestamp int64, fn recordFunc) error { return fn(entry, timestamp) }, checkRecordFormat(f)
	}
	decompressor := kgo.DefaultDecompressor()
	return func(entry []byte, timestamp int64, fn recordFunc) error {
		batch, err := decodeCopiedBatch(entry, timestamp)
		if err != nil {
			return err
		}
		s.checking.Lock()
		topic, err := s.targets.get(batch.topic, batch.partition)
		s.checking.Unlock()
		if err != nil {
			return err
		}
		return batch.scan(decompressor, batch.partition < topic.partitions, fn)
	}, nil
}

// endOfBatch returns the end of the batch that begins with the file at from.
func endOfBatch(files []segmentlog.File, from int) (to int) {
	var size int64
	for to = from; to < len(files); to++ {
		size += files[to].PlainSize()
		// The first file is taken whatever its size, or the batch would be empty.
		if to > from && size > defaultTransactionBytes {
			break
		}
	}
	return to
}

// confirmLoss returns lost, unless another process has published the batch and then deleted its segments.
func (r *republisher) confirmLoss(s *publishSession, lost error) error {
	if err := s.claim(r.key); err != nil || s.marker > r.marker {
		return err
	}
	return lost
}

// checkMarker returns a fatal error if the marker does not show which records of t are published.
func (r *republisher) checkMarker(ctx context.Context, t Transaction, markedByOperator bool) error {
	write := fmt.Sprintf("a record with the key %s to partition %d of topic %s", r.key, markerPartition, t.copy.markerTopic)
	// A marker below that of the preceding transaction, which was committed, is not this job's newest marker. It
	// cannot show whether t is published.
	if r.marker < t.copy.previous {
		return connector.Fatal(fmt.Errorf("kafka sink: Kafka does not confirm transaction %s, and its marker is %d, although the job has committed %d: "+
			"the marker topic has lost records, or the brokers at %s are another cluster. The sink has kept its copy. "+
			"Correct the address, or write %s, and start the job again. With %s, the sink publishes the copy. With %s, it takes the transaction for committed",
			t.ID, r.marker, t.copy.previous, r.publisher.session.config.Addresses(), write, describeMarkerValue(t.copy.previous), describeMarkerValue(t.copy.marker())))
	}
	note, err := r.committer.notes.read(ctx, t)
	if err != nil || note == nil {
		return err
	}
	if markedByOperator {
		// The next batch replaces the operator's marker, so the note would refuse a start after it.
		return r.committer.notes.delete(ctx, t)
	}
	return connector.Fatal(fmt.Errorf("kafka sink: transaction %s may be committed only in part, as can happen from Kafka 4.3.0 on if a partition has no leader at the commit: "+
		"it was left open in %s, and Kafka does not confirm that the commit was completed there. The sink has kept its copy. Write %s, and start the job again. "+
		"With %s, the sink publishes the copy, which repeats its committed records. With %s, the sink continues without the records that were aborted, which a read_uncommitted consumer can still read",
		t.ID, strings.Join(note.Partitions, ", "), write, describeMarkerValue(t.copy.previous), describeMarkerValue(t.copy.marker())))
}

// abandon reports the pending copies as lost. Those after the lost segment are not published either: the marker
// would pass the segment, and the next attempt would take it for published.
func (r *republisher) abandon(cause error) {
	first := r.pending[0]
	err := fmt.Errorf("%w: Kafka has not committed %s, and %w; restore the file from a backup to publish it", connector.ErrTransactionLost, first.Transaction, cause)
	if first.copy.published(r.marker) > 0 {
		err = fmt.Errorf("%w: only a part of %s is published, and %w; restore the file from a backup to publish the rest", connector.ErrTransactionUnknown, first.Transaction, cause)
	}
	r.losses = append(r.losses, &connector.CommitError{Index: first.index, Err: err})
	for _, t := range r.pending[1:] {
		err := fmt.Errorf("%w: %s follows a transaction whose copy is lost", connector.ErrTransactionLost, t.Transaction)
		r.losses = append(r.losses, &connector.CommitError{Index: t.index, Err: err})
	}
}
