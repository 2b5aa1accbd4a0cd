package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/killpoint"
)

const (
	// A chunk of the log is produced when it has publishChunkRecords records or publishChunkBytes bytes.
	publishChunkRecords = 1024
	publishChunkBytes   = 1 << 20
	// maxPublishBuffer bounds the unacknowledged bytes, which keep their segments in memory.
	// kgo.MaxBufferedBytes is not used, because it rejects a record that exceeds it.
	maxPublishBuffer = 16 << 20
	// abortTimeout bounds the abort of a transaction that has failed.
	abortTimeout = 2 * time.Second
)

// publishSession holds the clients of a publisher and what they know about the cluster. It must be
// closed after any error.
type publishSession struct {
	txnOutput
	job     string
	markers markerTopic
	// cancel interrupts the session permanently. It may be called from any goroutine.
	cancel  context.CancelFunc
	decoder logRecordDecoder
	hanging *hangingCheck
	// checking is publisher.checking.
	checking *sync.Mutex
	// topics holds the topics that the sink names or has written to, without partitions. No
	// transaction of the producer is hanging in them while it writes.
	topics kadm.TopicsSet

	// producer is nil, or has begun a transaction under the transactional id of key. As long as the
	// brokers accept its identity, the stored marker is marker.
	producer *producer
	identity producerIdentity
	key      markerKey
	marker   writeahead.Marker
	// markedByOperator is true if the newest record of the key was written outside a transaction.
	markedByOperator bool
	// opened is when the current transaction got its first record, or zero if it has none.
	opened time.Time
	// offsets locates the records of the current transaction.
	offsets lastOffsets
	// warnedOfSize is true once a marker has been too large for its offsets.
	warnedOfSize bool
}

// publishContext lets an output work for a committer.
type publishContext struct {
	connector.CommitterContext
	ctx context.Context
}

func (c publishContext) Context() context.Context { return c.ctx }
func (c publishContext) Subtask() int             { return 0 }
func (c publishContext) Parallelism() int         { return 1 }

// newPublishSession does not connect. The session takes only the values of ctx: the job's
// configuration and the receiver of its reports.
func newPublishSession(ctx context.Context, committer connector.CommitterContext, c *sinkConfig) (*publishSession, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	o, err := newOutput(publishContext{committer, ctx}, c)
	if err != nil {
		cancel()
		return nil, err
	}
	return &publishSession{txnOutput: txnOutput{o, newTxnClient(&o.config.Config)}, job: committer.Job(), cancel: cancel}, nil
}

func (s *publishSession) connect() error {
	if err := s.startTransactional(featureTransactions); err != nil {
		return err
	}
	s.markers = markerTopic{s.config.markers(), &s.config.Config, s.targets.admin}
	return s.markers.ensure(s.ctx.Context(), s.config.topic)
}

// claim initializes the transactional id of a key with a new producer, and then reads and checks
// the marker. The initialization fences all other producers of the id, and returns only when their
// last transaction is committed or aborted.
func (s *publishSession) claim(key markerKey) (err error) {
	s.closeProducer()
	ctx, id := s.ctx.Context(), writeAheadID(s.config.prefix, key)
	// This comes first, because the initialization erases the outcome that a hanging commit needs for its repair.
	if err := s.hanging.confirmLastCommit(ctx, id, s.topics); err != nil {
		return err
	}
	if s.producer, s.identity, err = s.beginProducer(id); err != nil {
		return err
	}
	killpoint.Reach("kafkalog.fenced")
	s.key = key
	// Records that are still open belong to an aborted transaction. The next commit would include them.
	repaired, err := s.hanging.confirm(ctx, s.topics, kgo.TryAbort, Transaction{ID: id, ProducerID: s.identity.id, Epoch: s.identity.epoch})
	if err != nil {
		return err
	}
	if repaired {
		return s.claim(key) // A new epoch fences delayed requests of the repair.
	}
	// The marker is read last. Until the fencing and the repairs are done, its outcome can still change.
	var search markerSearch
	if s.marker, search, err = s.markers.read(ctx, key); err != nil {
		return err
	}
	s.markedByOperator = search.newest != nil && !search.newest.Attrs.IsTransactional()
	return s.checkLastBatch(ctx, search)
}

// transaction returns the current transaction, with all topics that it may have written to.
func (s *publishSession) transaction() Transaction {
	return Transaction{
		ID: writeAheadID(s.config.prefix, s.key), ProducerID: s.identity.id, Epoch: s.identity.epoch,
		EndTxn: s.targets.apis.endTxnVersion(), Topics: s.topics.Topics(),
	}
}

// encodedBatch calls fn with each record of a batch of the log, like writeahead.Batch.Encoded.
type encodedBatch func(ctx context.Context, fn func(record []byte, timestamp int64) error) error

// publish writes the records and the marker of a batch in one transaction.
func (s *publishSession) publish(batch encodedBatch, marker writeahead.Marker) error {
	err := s.produceRecords(batch)
	if err == nil {
		err = s.produceMarker(marker)
	}
	txn := s.transaction()
	var written kadm.TopicsSet
	if err == nil {
		// The brokers forget the partitions of a transaction when it ends.
		written = s.hanging.partitions(s.ctx.Context(), txn)
		killpoint.Reach("kafkalog.produced")
		err = s.commit()
	}
	if err != nil {
		err = s.addRemedy(err)
		// A commit whose response was lost may have succeeded. The next claim learns that from the marker.
		s.abort()
		return err
	}
	s.marker, s.markedByOperator = marker, false
	s.opened = time.Time{}
	repaired, err := s.hanging.confirm(s.ctx.Context(), written, kgo.TryCommit, txn)
	if err != nil {
		return err
	}
	// After a repair, a new epoch fences any other process that is making the same repair.
	if repaired || !s.beginNext() {
		s.closeProducer()
	}
	return nil
}

// produceRecords returns when all records of the batch are acknowledged.
func (s *publishSession) produceRecords(batch encodedBatch) error {
	s.offsets = s.producer.produced.beginBatch()
	c, size := s.chunks.get(publishChunkRecords), 0
	err := batch(s.ctx.Context(), func(data []byte, timestamp int64) error {
		r := c.add()
		if err := s.decoder.decode(r, data); err != nil {
			return &connector.RecordError{Key: string(r.Key), EventTime: timestamp, Err: fmt.Errorf("decode it from the write-ahead log: %w; run the version of Weir that wrote the log", err)}
		}
		if timestamp != connector.NoTimestamp {
			r.Timestamp = time.UnixMilli(timestamp)
		}
		size += len(data)
		if size < publishChunkBytes && len(c.records) < publishChunkRecords {
			return nil
		}
		full := c
		c, size = s.chunks.get(publishChunkRecords), 0
		return s.produceChunk(full)
	})
	if err == nil {
		err = s.produceChunk(c)
	}
	if err != nil {
		return err
	}
	return s.explain(s.flush())
}

// produceChunk checks the records again, because their topics may have changed and their timestamps
// have aged since they were stored.
func (s *publishSession) produceChunk(c *chunk) error {
	if err := s.explain(s.producer.produced.failure()); err != nil {
		return err
	}
	s.checking.Lock()
	err := s.checkChunk(c, nil)
	s.checking.Unlock()
	if err != nil {
		return err
	}
	for i := range c.records {
		if topic := c.records[i].Topic; i == 0 || topic != c.records[i-1].Topic {
			if err := s.addTopic(topic); err != nil {
				return err
			}
		}
	}
	s.send(c)
	if s.producer.client.BufferedProduceBytes() > maxPublishBuffer {
		return s.explain(s.flush())
	}
	return nil
}

// addTopic checks a topic that only records name, and that claim therefore could not check.
func (s *publishSession) addTopic(topic string) error {
	if _, ok := s.topics[topic]; ok {
		return nil
	}
	open, err := s.hanging.openTransactions(s.ctx.Context(), kadm.TopicsSet{topic: nil})
	if err != nil {
		return err
	}
	if txn := s.transaction(); len(open.of(txn)) > 0 {
		return hangingError(txn, open.of(txn), errors.New("its outcome is unknown"))
	}
	s.topics.Add(topic)
	return nil
}

// produceMarker is the last step before the commit, because an open transaction delays the
// compaction of the shared marker topic.
func (s *publishSession) produceMarker(m writeahead.Marker) error {
	short := s.config.newMarker(s.ctx.Context(), s.job, m)
	full := short
	full.Previous, full.Offsets = s.marker, s.offsets
	value, err := encodeMarker(full)
	if limit := int(s.targets.options.batchBytes(s.markers.name)); len(value) > limit-requestOverhead {
		if !s.warnedOfSize {
			s.warnedOfSize = true
			s.ctx.Logger().Warn("a batch has too many partitions for their offsets to fit into its marker, so the sink cannot detect a partial commit; write to fewer partitions, or raise kgo.ProducerBatchMaxBytes in kafka.Client and the marker topic's max.message.bytes",
				"bytes", len(value), "limit", limit)
		}
		value, err = encodeMarker(short)
	}
	if err != nil {
		return err
	}
	s.send(s.markerChunk(s.key, value))
	return s.markers.explain(s.explain(s.flush()))
}

func (s *publishSession) send(c *chunk) {
	if s.opened.IsZero() && len(c.records) > 0 {
		s.opened = time.Now()
	}
	produce(s.producer.client, c, &s.producer.produced)
}

func (s *publishSession) flush() error {
	return flush(s.ctx.Context(), s.producer.client, &s.producer.produced)
}

// commit commits the flushed transaction, unless the client library has initialized the
// transactional id again, as it does to recover from some errors. That would have aborted earlier
// records, and could have fenced a process that has moved the marker.
func (s *publishSession) commit() error {
	// The tracker has checked that all records have the same identity.
	if wrote, _ := s.producer.produced.producedBy(); wrote != s.identity {
		return errIdentity(s.identity, wrote)
	}
	ctx := s.producer.produced.ctx
	now, err := s.currentIdentity(ctx)
	if err == nil && now != s.identity {
		return errIdentity(s.identity, now)
	}
	if err == nil {
		r := s.config.NewRetrier(ctx, "committing a Kafka transaction")
		defer r.End()
		err = r.Send(ctx, func(ctx context.Context) error { return s.producer.client.EndTransaction(ctx, kgo.TryCommit) })
	}
	if err != nil {
		// A refused login is not fatal here: the next session finds out whether it is permanent.
		return fmt.Errorf("kafka sink: commit transaction %s at %s: %w", writeAheadID(s.config.prefix, s.key), s.config.Addresses(), err)
	}
	return nil
}

func (s *publishSession) currentIdentity(ctx context.Context) (now producerIdentity, err error) {
	now.id, now.epoch, err = s.producer.client.ProducerID(ctx)
	return now, err
}

// beginNext begins the next transaction after a commit. It returns false if the marker must be read
// again, as when the epochs of the producer id are exhausted.
//
// A commit raises the epoch by one with the second protocol. With the first protocol it keeps the
// epoch, but the library initializes the id again when the cluster changes its protocol. An
// initialization by another process in between would raise the epoch further.
func (s *publishSession) beginNext() bool {
	ctx, cancel := context.WithTimeout(s.producer.produced.ctx, client.RequestTimeout)
	defer cancel()
	now, err := s.currentIdentity(ctx)
	step := int(now.epoch) - int(s.identity.epoch)
	followsOwnCommit := now.id == s.identity.id && step >= 0 && step <= 1
	if err != nil || !followsOwnCommit {
		return false
	}
	s.identity = now
	return s.producer.client.BeginTransaction() == nil
}

// addRemedy completes the error of the current transaction.
func (s *publishSession) addRemedy(err error) error {
	failure, refused := errors.AsType[*produceError](err)
	age := time.Since(s.opened)
	switch {
	case refused && failure.topic != s.markers.name && errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("%w; allow Write on the topic", err)
	case errors.Is(err, connector.ErrFatal):
		return fmt.Errorf("%w; the records remain in the write-ahead log, and the next start publishes them", err)
	case s.ctx.Context().Err() != nil:
		return err
	case !s.opened.IsZero() && age >= s.config.timeout:
		return fmt.Errorf("%w; the transaction took %v, but kafka.TransactionTimeout is %v; nothing is lost, and if this repeats, raise the timeout or, with WriteAhead, pass a lower writeahead.MaxBatchBytes",
			err, age.Round(time.Millisecond), s.config.timeout)
	case isTxnEnded(err):
		return fmt.Errorf("%w; another process of the job has used the transactional id, or the id has expired; nothing is lost", err)
	}
	return err
}

// abort tries to abort the failed transaction. The next claim would abort it too, but if the job
// ends, the transaction would block consumers until its timeout. The request names the producer's
// epoch, so it cannot affect a transaction of another process.
func (s *publishSession) abort() {
	txn := s.transaction()
	s.closeProducer()
	if s.opened.IsZero() {
		return
	}
	s.opened = time.Time{}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx.Context()), abortTimeout)
	defer cancel()
	if err := s.txnClient.abort(ctx, txn); err != nil {
		s.ctx.Logger().Warn("cannot abort a failed transaction; it may block read_committed consumers until the job publishes again or its timeout expires, but no data is lost",
			"transaction", txn.ID, "kafka.TransactionTimeout", s.config.timeout, "error", err)
	}
}

func (s *publishSession) closeProducer() {
	if s.producer != nil {
		s.producer.close()
		s.producer = nil
	}
}

func (s *publishSession) close() {
	s.closeProducer()
	s.txnClient.close()
	s.hanging.txnClient.close()
	s.output.close()
	s.cancel()
}
