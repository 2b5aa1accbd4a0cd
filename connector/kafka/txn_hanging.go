package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
)

// hangingCheck finds and ends hanging transactions: those that have ended at their coordinator but
// are still open in a partition.
//
// From 4.3.0 on, Kafka writes no control record to a partition that has no leader when a transaction
// ends. The partition's records then share the outcome of the producer's next transaction there. The
// repair is therefore an empty transaction with the right outcome, before any other use of the id.
//
// Kafka 4.3.0 and 4.4.0 do so with either transaction protocol, whereas 4.0.0, 4.1.0 and 4.2.0 wait for the leader.
// After each commit, every exactly-once delivery asks the partitions whether the transaction is still open there, and
// waits for those without a leader. If the brokers refuse the repair, the job ends. WriteAhead also completes aborts,
// and so does ExactlyOnce before it publishes a copy. These cases remain:
//
//   - The wait outlasts the timeout of later transactions. ExactlyOnce publishes their copies after a restart, and
//     TwoPhase reports them as lost.
//   - A process of ExactlyOnce or TwoPhase ends between the two requests of a repair. The next attempt completes the
//     commit, or ends with an error about the transaction; see hangingNote.
//   - An aborted transaction of ExactlyOnce or TwoPhase hangs, and no copy of it is published. Consumers are blocked
//     until the user aborts it.
//   - After a restart of WriteAhead, a transaction hangs in a topic that only the encoder of a SinkFunc names.
//     Consumers are blocked until the user aborts it. The job ends at once if the commit is partial, and otherwise
//     before it writes to that topic again.
//   - A process of WriteAhead ends between the two requests of a repair, or its commit arrives just as its successor
//     fences it. The hanging records are aborted, and the job ends and reports a partial commit.
type hangingCheck struct {
	txnClient *txnClient
	log       *slog.Logger
	// beforeCommit, if set, is called before a hanging commit is completed. Its error prevents that.
	beforeCommit func(ctx context.Context, t Transaction, open kadm.TopicsSet) error
	// disabled is true once the brokers have refused the check.
	disabled bool
}

// maxRepairs bounds the repairs of one transaction. A repair has no effect if the partition loses
// its leader again.
const maxRepairs = 10

// maxServerErrors is the number of UNKNOWN_SERVER_ERROR responses to one request that count as a
// refusal of the check. A failing broker can send that error for any request.
const maxServerErrors = 8

const checkingPartitions = "checking that a Kafka transaction has ended in all partitions"

// partitions returns the partitions of transactions that are about to be committed. If the brokers
// do not name them at once, it returns the topics without partitions, which stands for all partitions.
func (h *hangingCheck) partitions(ctx context.Context, txns ...Transaction) kadm.TopicsSet {
	cl, err := h.txnClient.client(ctx, endTxnV2)
	var described kadm.DescribedTransactions
	if err == nil && !h.disabled && len(txns) > 0 {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		described, _ = kadm.NewClient(cl).DescribeTransactions(ctx, transactionalIDs(txns)...)
	}
	written := kadm.TopicsSet{}
	all := kadm.TopicsSet{}
	known := true
	for _, t := range txns {
		d := described[t.ID]
		known = known && d.State == "Ongoing" && d.ProducerEpoch == t.Epoch
		for _, topic := range t.Topics {
			all.Add(topic)
			for p := range d.Topics[topic] {
				written.Add(topic, p)
			}
		}
	}
	if known {
		return written
	}
	return all
}

func transactionalIDs(txns []Transaction) []string {
	ids := make([]string, len(txns))
	for i, t := range txns {
		ids[i] = t.ID
	}
	return ids
}

// confirm returns when ended transactions are open in none of the partitions, and reports whether
// that needed a repair. outcome is how the transactions have ended. No producer may write with their
// epochs during the call. It waits for partitions that have no leader.
func (h *hangingCheck) confirm(ctx context.Context, in kadm.TopicsSet, outcome kgo.TransactionEndTry, txns ...Transaction) (repaired bool, err error) {
	delay := backoff.New(minPause, h.txnClient.config.MaxPause)
	for repairs := 0; len(txns) > 0; repairs++ {
		// A former leader reports an ended transaction as open until the client finds the new leader.
		if repairs > 0 && !delay.Wait(ctx) {
			return repaired, fmt.Errorf("kafka sink: %s: %w", checkingPartitions, ctx.Err())
		}
		// Until the coordinators have written their control records, every transaction looks as if it were hanging.
		described, err := h.awaitCoordinators(ctx, transactionalIDs(txns)...)
		if err != nil {
			return repaired, err
		}
		open, err := h.openTransactions(ctx, in)
		if err != nil {
			return repaired, err
		}
		var hanging []Transaction
		for _, t := range txns {
			partitions := open.of(t)
			if len(partitions) == 0 {
				continue
			}
			if repairs == maxRepairs {
				return repaired, hangingError(t, partitions, fmt.Errorf("ending it again has failed %d times", repairs))
			}
			h.log.Warn("the brokers have left an ended transaction open in some partitions, as happens while a partition has no leader; the sink ends it again",
				"transaction", t.ID, "partitions", partitionNames(partitions), "commit", bool(outcome))
			if outcome == kgo.TryCommit && h.beforeCommit != nil {
				if err := h.beforeCommit(ctx, t, partitions); err != nil {
					return repaired, err
				}
			}
			hanging = append(hanging, t)
			repaired = true
			if t.EndTxn >= endTxnV2 && described[t.ID].ProducerEpoch != t.Epoch {
				t.Epoch++ // The commit has raised the epoch.
			}
			if err := h.repair(ctx, t, partitions, outcome); err != nil {
				if outcome == kgo.TryCommit && ctx.Err() == nil {
					return repaired, hangingError(t, partitions, fmt.Errorf("the brokers refuse to commit it again, so its records there may be lost: %w", err))
				}
				return repaired, fmt.Errorf("kafka sink: end the hanging transaction %s: %w", t.ID, err)
			}
		}
		txns = hanging
	}
	return repaired, nil
}

// confirmLastCommit confirms the last transaction of an id if that transaction was committed. It
// must precede the initialization of the id, which erases the outcome. If the transaction is still
// open, it adds the transaction's topics to the set.
func (h *hangingCheck) confirmLastCommit(ctx context.Context, id string, topics kadm.TopicsSet) error {
	described, err := h.awaitCoordinators(ctx, id)
	last := described[id]
	for topic := range last.Topics {
		topics.Add(topic)
	}
	if err != nil || last.State != "CompleteCommit" {
		return err
	}
	t := Transaction{ID: id, ProducerID: last.ProducerID, Epoch: last.ProducerEpoch}
	open, err := h.openTransactions(ctx, topics)
	if err != nil || len(open.of(t)) == 0 {
		return err
	}
	// The open records may belong to the next transaction of a process that is still running. That
	// process has then confirmed the commit itself.
	described, err = h.awaitCoordinators(ctx, id)
	now := described[id]
	unchanged := now.State == last.State && now.ProducerEpoch == last.ProducerEpoch &&
		now.StartTimestamp == last.StartTimestamp
	if err == nil && unchanged {
		_, err = h.confirm(ctx, open.of(t), kgo.TryCommit, t)
	}
	return err
}

// awaitCoordinators describes transactional ids once their coordinators have no more control records
// to write. That usually takes a few milliseconds after a commit.
func (h *hangingCheck) awaitCoordinators(ctx context.Context, ids ...string) (described kadm.DescribedTransactions, err error) {
	err = h.request(ctx, func(ctx context.Context, cl *kgo.Client) (err error) {
		for delay := backoff.New(2*time.Millisecond, client.RetryPause); ; {
			if described, err = kadm.NewClient(cl).DescribeTransactions(ctx, ids...); err != nil {
				return err
			}
			var busy error
			for _, d := range described {
				if d.Err != nil && !errors.Is(d.Err, kerr.TransactionalIDNotFound) {
					return d.Err
				}
				if strings.HasPrefix(d.State, "Prepare") {
					busy = fmt.Errorf("transaction %s is still in state %s", d.TxnID, d.State)
				}
			}
			if busy == nil || !delay.Wait(ctx) {
				return busy
			}
		}
	})
	return described, err
}

// openPartitions holds the partitions in which each producer has an open transaction.
type openPartitions map[producerIdentity]kadm.TopicsSet

// of returns the partitions in which t, or an earlier transaction of its producer, is open.
func (o openPartitions) of(t Transaction) (partitions kadm.TopicsSet) {
	for producer, in := range o {
		if producer.id == t.ProducerID && producer.epoch <= t.Epoch {
			in.Each(func(topic string, p int32) { partitions.Add(topic, p) })
		}
	}
	return partitions
}

// openTransactions asks the leaders of partitions for their open transactions. It ignores a topic
// only if the metadata shows that the topic was deleted.
func (h *hangingCheck) openTransactions(ctx context.Context, in kadm.TopicsSet) (open openPartitions, err error) {
	err = h.request(ctx, func(ctx context.Context, cl *kgo.Client) error {
		req, err := describeProducersRequest(ctx, cl, in)
		if err != nil || len(req.Topics) == 0 {
			return err
		}
		found := openPartitions{}
		for _, shard := range cl.RequestSharded(ctx, req) {
			if shard.Err == nil {
				err = cmp.Or(err, found.add(shard.Resp.(*kmsg.DescribeProducersResponse)))
			} else if !errors.Is(shard.Err, kerr.UnknownTopicOrPartition) {
				err = fmt.Errorf("describe the producers of %s: %w", strings.Join(in.Topics(), ", "), shard.Err)
			}
		}
		if err == nil {
			open = found
		} else if apis, failed := requestAPIs(ctx, cl); failed == nil && !apis.supports(kmsg.DescribeProducers) {
			return fmt.Errorf("the brokers lack DescribeProducers: %w", kerr.UnsupportedVersion)
		}
		return err
	})
	return open, err
}

func describeProducersRequest(ctx context.Context, cl *kgo.Client, in kadm.TopicsSet) (*kmsg.DescribeProducersRequest, error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, t := range in.Sorted() {
		if len(t.Partitions) == 0 {
			listed, err := kadm.NewClient(cl).ListTopics(ctx, t.Topic)
			if err = cmp.Or(err, listed.Error()); errors.Is(err, kerr.UnknownTopicOrPartition) {
				continue
			} else if err != nil {
				return nil, fmt.Errorf("topic %s: %w", t.Topic, err)
			}
			t.Partitions = listed[t.Topic].Partitions.Numbers()
		}
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return req, nil
}

func (o openPartitions) add(resp *kmsg.DescribeProducersResponse) error {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("describe the producers of %s[%d]: %w", t.Topic, p.Partition, err)
			}
			for _, active := range p.ActiveProducers {
				if active.CurrentTxnStartOffset >= 0 {
					producer := producerIdentity{active.ProducerID, int16(active.ProducerEpoch)}
					in := o[producer]
					in.Add(t.Topic, p.Partition)
					o[producer] = in
				}
			}
		}
	}
	return nil
}

// request repeats a request of the check until it succeeds or ctx ends. If the brokers refuse the
// request, it disables the check for all topics: a repair of the marker topic alone would hide a
// loss in the output.
func (h *hangingCheck) request(ctx context.Context, send func(context.Context, *kgo.Client) error) error {
	_, err := h.txnClient.client(ctx, endTxnV2)
	if err != nil || h.disabled {
		return err
	}
	for tries, delay := 1, backoff.New(minPause, h.txnClient.config.MaxPause); ; tries++ {
		err = h.txnClient.retryRequest(ctx, checkingPartitions, func(ctx context.Context) error {
			return h.txnClient.query(ctx, func(cl *kgo.Client) error { return send(ctx, cl) })
		})
		if !errors.Is(err, kerr.UnknownServerError) || tries == maxServerErrors || !delay.Wait(ctx) {
			break
		}
	}
	switch {
	case err == nil:
	case ctx.Err() != nil || client.HandshakeRemedy(err) != "":
		return fmt.Errorf("kafka sink: %s: %w", checkingPartitions, client.MarkFatal(err))
	default:
		h.disabled = true
		h.log.Warn("the sink cannot check that its commits reach all partitions, so a commit while a partition has no leader can lose records; the check needs the request DescribeProducers and the permission Read on the sink's topics",
			"error", err)
	}
	return nil
}

// repair ends an empty transaction in the partitions. It uses the first protocol, which needs no
// record and keeps the epoch, so that the id still shows the outcome of t afterwards.
func (h *hangingCheck) repair(ctx context.Context, t Transaction, in kadm.TopicsSet, outcome kgo.TransactionEndTry) error {
	t.EndTxn = endTxnV1
	cl, err := h.txnClient.client(ctx, t.EndTxn)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID = t.ID
	req.ProducerID = t.ProducerID
	req.ProducerEpoch = t.Epoch
	for _, topic := range in.Sorted() {
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: topic.Topic, Partitions: topic.Partitions})
	}
	return h.txnClient.retryRequest(ctx, "ending a hanging Kafka transaction", func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return err
				}
			}
		}
		return h.txnClient.end(ctx, t, bool(outcome))
	})
}

func hangingError(t Transaction, in kadm.TopicsSet, cause error) error {
	return connector.Fatal(fmt.Errorf("kafka sink: transaction %s of producer %d has ended but was left open in %s, and %w; "+
		"save the records with a read_uncommitted consumer, abort the transaction with Kafka's kafka-transactions.sh if it still hangs, and start the job again",
		t.ID, t.ProducerID, strings.Join(partitionNames(in), ", "), cause))
}

// partitionNames returns each partition as "topic[partition]", in order.
func partitionNames(in kadm.TopicsSet) (names []string) {
	for _, topic := range in.Sorted() {
		for _, p := range topic.Partitions {
			names = append(names, fmt.Sprintf("%s[%d]", topic.Topic, p))
		}
	}
	return names
}
