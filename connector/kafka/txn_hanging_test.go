//go:build long

package kafka

import (
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// skipControlRecords makes a broker with the first protocol acknowledge the next commit and leave
// the transaction open, so that the next use of its id decides its outcome. Its partitions have no
// leader for two requests.
func (c *cluster) skipControlRecords() {
	var skipped *kmsg.EndTxnRequest
	reused, leaderless := false, 2
	c.fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		if end, ok := req.(*kmsg.EndTxnRequest); ok && !reused && end.Commit {
			skipped = end
			return req.ResponseKind(), nil, true
		}
		switch key := kmsg.Key(req.Key()); {
		case skipped == nil || reused:
		case key == kmsg.AddPartitionsToTxn || key == kmsg.InitProducerID:
			reused = true
		case key == kmsg.DescribeTransactions:
			return describeTransactions("CompleteCommit", skipped.ProducerID, skipped.ProducerEpoch, 0)(req), nil, true
		case key == kmsg.DescribeProducers && leaderless > 0:
			leaderless--
			return describeProducers(kerr.NotLeaderForPartition.Code)(req), nil, true
		}
		return nil, nil, false
	})
}

// describeProducers answers DescribeProducers in the same way for each partition.
func describeProducers(code int16, active ...kmsg.DescribeProducersResponseTopicPartitionActiveProducer) func(kmsg.Request) kmsg.Response {
	return func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
		for _, t := range req.(*kmsg.DescribeProducersRequest).Topics {
			topic := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeProducersResponseTopicPartition{Partition: p, ErrorCode: code, ActiveProducers: active})
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	}
}

// reportHanging makes the next DescribeProducers report an open transaction of a publisher.
func (c *cluster) reportHanging(p *publisher) {
	fault(c.fake, kmsg.DescribeProducers, 1, describeProducers(0, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{ProducerID: p.session.identity.id}))
}

func TestHangingCommitIsCompleted(t *testing.T) {
	parallel(t)
	t.Run("two-phase", func(t *testing.T) {
		j := newJob(newV1(t))
		j.start(1, nil)
		j.write(1)
		j.skipControlRecords()
		j.full()
		wantValues(t, j.committed(j.topic), "0:0")
	})
	t.Run("write-ahead", func(t *testing.T) {
		j := newLogJob(newV1(t))
		j.skipControlRecords()
		j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
		wantValues(t, j.committed(j.topic), "a")
	})
	t.Run("write-ahead after a crash", func(t *testing.T) {
		j := newLogJob(newV1(t))
		j.mustWrite(j.publishWith(j.sink(), j.store(j.sink(), 1, "a"), j.pausedBeforeCommit(j.skipControlRecords)))
		j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "b")))
		j.wantPublished("a", "b")
	})
}

func TestHangingCommitThatCannotBeCompletedIsFatal(t *testing.T) {
	parallel(t)
	j := newJob(newV1(t))
	j.start(1, nil)
	j.write(1)
	s := j.checkpoint()
	j.skipControlRecords()
	fault(j.fake, kmsg.AddPartitionsToTxn, 1, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
		resp.Topics = []kmsg.AddPartitionsToTxnResponseTopic{{Topic: j.topic, Partitions: []kmsg.AddPartitionsToTxnResponseTopicPartition{{ErrorCode: kerr.ProducerFenced.Code}}}}
		return resp
	})
	err := j.committer.Commit(j.deadline(), j.decode(s))
	expect.Error(t, err, "was left open in "+j.topic+"[0]", "may be lost")
	wantFatal(t, err, true)
}

func TestHangingCommitIsNotRepairedForever(t *testing.T) {
	parallel(t)
	j := newJob(newV1(t))
	j.start(1, nil)
	j.write(1)
	j.checkpoint()
	fault(j.fake, kmsg.EndTxn, -1, endTxn(&kerr.Error{}))
	expect.Error(t, j.committer.Commit(j.deadline(), j.pending), "has failed 10 times")
}

// A broker that is shutting down still answers for its former partitions, but receives no control records.
func TestFormerLeaderDoesNotFailACommit(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t, v1(), kfake.NumBrokers(2)), twoPhase, ClientOption{func(c *client.Config) { c.MaxPause = time.Second }})
	j.mustWrite(j.fake.MoveTopicPartition(j.topic, 0, 0))
	j.start(1, nil)
	j.write(1)
	j.checkpoint()
	stale := describeProducers(0, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{ProducerID: j.pending[0].Txn.ProducerID})
	j.fake.ControlKey(int16(kmsg.DescribeProducers), func(req kmsg.Request) (kmsg.Response, error, bool) {
		j.fake.KeepControl()
		if j.fake.CurrentNode() != 0 {
			return nil, nil, false
		}
		return stale(req), j.fake.MoveTopicPartition(j.topic, 0, 1), true
	})
	j.mustWrite(j.committer.Commit(j.deadline(), j.pending))
	wantValues(t, j.committed(j.topic), "0:0")
}

func TestHangingCheckOutlastsABrokersError(t *testing.T) {
	parallel(t)
	for _, answer := range []*kerr.Error{kerr.UnknownTopicOrPartition, kerr.UnknownServerError} {
		t.Run(answer.Message, func(t *testing.T) {
			j := newJob(newV1(t))
			j.start(1, nil)
			j.write(1)
			fault(j.fake, kmsg.DescribeProducers, 1, describeProducers(answer.Code))
			j.skipControlRecords()
			j.full()
			if j.blocked(j.topic) {
				t.Error("the commit has succeeded, but the transaction hangs")
			}
		})
	}
}

func TestHangingCheckIgnoresADeletedTopic(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	j := newLogJob(c)
	p := j.publisher(j.sink())
	j.wantMarker(p, 0)
	_, err := c.adm.DeleteTopic(j.deadline(), j.topic)
	j.mustWrite(err)
	_, err = p.hanging.openTransactions(j.deadline(), kadm.TopicsSet{j.topic: {0: {}}})
	j.mustWrite(err)
}

func TestHangingAbortIsCompleted(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	p := j.publisher(j.sink())
	j.wantMarker(p, 0)
	j.reportHanging(p)
	var aborted atomic.Bool
	j.fake.ControlKey(int16(kmsg.EndTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
		aborted.Store(!req.(*kmsg.EndTxnRequest).Commit)
		return nil, nil, false
	})
	j.wantMarker(p, 0)
	if end := j.fake.PartitionInfo(j.topic, 0).HighWatermark; end != 1 || !aborted.Load() {
		t.Errorf("the partition has %d records, want one control record that aborts", end)
	}
}

func TestHangingTransactionInATopicOfRecordsIsFatal(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	s := SinkFunc("", func(_ string, r *Record) error { r.Topic = j.topic; return nil }, j.options()...).WriteAhead("weir.test")
	j.mustWrite(j.publishWith(s, j.store(s, 1, "a"), func(p *publisher, b *logBatch) error {
		j.reportHanging(p)
		err := p.Publish(j.deadline(), b)
		expect.Error(t, err, "was left open in "+j.topic+"[0]", "its outcome is unknown")
		wantFatal(t, err, true)
		return nil
	}))
}

func TestHangingCheckWarnsOnceIfItIsRefused(t *testing.T) {
	parallel(t)
	versions := kversion.V3_8_0()
	versions.SetMaxKeyVersion(int16(kmsg.DescribeProducers), -1)
	denying, failing := newCluster(t), newCluster(t)
	fault(failing.fake, kmsg.DescribeProducers, -1, describeProducers(kerr.UnknownServerError.Code))
	fault(denying.fake, kmsg.DescribeProducers, -1, describeProducers(kerr.TopicAuthorizationFailed.Code))
	for _, c := range []*cluster{denying, failing, newCluster(t, kfake.MaxVersions(versions))} {
		j := newLogJob(c)
		stored := append(j.store(j.sink(), 1, "a"), j.store(j.sink(), 1, "b")...)
		logging, log := loggingContext()
		attempt := j.attempt()
		attempt.Log = logging.Log
		j.mustWrite(j.committer(j.sink(), attempt).Commit(j.deadline(), stored))
		j.wantPublished("a", "b")
		if strings.Count(log.String(), "cannot check that its commits") != 1 {
			t.Errorf("want one warning, got %q", log)
		}
	}
}

// Transactions end while the only replica of their partition is down. The subtest keeps this test out
// of the runs on a single broker, which select the subtests named "real".
func TestRealLeaderlessPartition(t *testing.T) { t.Run("cluster", testLeaderlessPartition) }

func testLeaderlessPartition(t *testing.T) {
	dir := os.Getenv("WEIR_KAFKA_CLUSTER")
	if dir == "" {
		t.Skip("set WEIR_KAFKA_CLUSTER to the directory of three brokers of scripts/kafka/kafka.sh")
	}
	c := realCluster(t)
	var whileDown []func()
	var afterwards []func()

	two := newJob(c)
	two.topic = c.topicOnBroker(3)
	two.start(1, nil)
	two.write(1)
	snapshot := two.checkpoint()
	committed := make(chan error, 1)
	whileDown = append(whileDown, func() {
		held := two.decode(snapshot)
		go func() { committed <- two.committer.Commit(t.Context(), held) }()
		c.awaitState(held[0].Txn.ID, "CompleteCommit")
	})
	afterwards = append(afterwards, func() {
		c.mustWrite(<-committed)
		wantValues(t, c.committed(two.topic), "0:0")
		two.crash()
		two.start(1, snapshot) // The repair has kept the outcome of the transaction.
		two.write(1)
		two.full()
		two.wantExact([]int{2})
	})

	// Each publisher ends its transaction and then crashes.
	for _, versions := range []*kversion.Versions{kversion.V3_7_0(), kversion.Stable()} {
		for state, outcome := range map[string]kgo.TransactionEndTry{"CompleteCommit": kgo.TryCommit, "CompleteAbort": kgo.TryAbort} {
			j := newLogJob(c)
			j.topic = c.topicOnBroker(3)
			s := j.sink(Client(kgo.MaxVersions(versions)))
			stored := j.store(s, 1, "a")
			p := j.crashInPublish(s, stored, j.produceAll)
			whileDown = append(whileDown, func() {
				j.mustWrite(p.session.producer.client.EndTransaction(j.deadline(), outcome))
				c.awaitState(p.session.transaction().ID, state)
			})
			afterwards = append(afterwards, func() {
				t.Logf("in state %s, the transaction hangs: %v", state, c.blocked(j.topic))
				j.mustWrite(j.publish(s, stored))
				wantValues(t, c.committed(j.topic), "a")
			})
		}
	}

	// Each publisher commits, and crashes between the two requests of the repair.
	for _, markerHangs := range []bool{false, true} {
		j := newLogJob(c)
		hanging := c.topicOnBroker(3)
		if markerHangs {
			j.topic, j.markers = hanging, hanging
			j.configure("cleanup.policy", "compact")
			j.topic = c.topicOnBroker(1) // On broker 3 it would hang too, and the outcomes would agree.
		} else {
			j.topic = hanging
		}
		stored := j.store(j.sink(), 1, "a")
		s := j.crashInPublish(j.sink(), stored, j.produceAll).session
		id := s.transaction().ID
		whileDown = append(whileDown, func() {
			j.mustWrite(s.producer.client.EndTransaction(j.deadline(), kgo.TryCommit))
			c.awaitState(id, "CompleteCommit")
		})
		afterwards = append(afterwards, func() {
			if !c.blocked(hanging) {
				t.Log("these brokers do not lose the commit")
				return
			}
			d, err := s.txnClient.describe(j.deadline(), id)
			j.mustWrite(err)
			cl, err := s.txnClient.client(j.deadline(), endTxnV1)
			j.mustWrite(err)
			_, err = cl.Request(j.deadline(), &kmsg.AddPartitionsToTxnRequest{
				TransactionalID: id, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch,
				Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: hanging, Partitions: []int32{0}}},
			})
			j.mustWrite(err)
			c.awaitState(id, "Ongoing")
			err = j.publish(j.sink(), stored)
			t.Log(err)
			expect.Error(t, err, "was committed only in part", "but not in "+hanging+"[0]")
			wantFatal(t, err, true)
		})
	}

	run := func(command string, leader int32, steps []func()) {
		if out, err := exec.CommandContext(t.Context(), "../../scripts/kafka/kafka.sh", command, dir, "3").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		c.awaitLeader(two.topic, leader)
		for _, step := range steps {
			step()
		}
	}
	run("kill", -1, whileDown)
	run("restart", 3, afterwards)
}

func (c *cluster) topicOnBroker(id int32) string {
	c.Helper()
	name, req := c.topic(1)+"-placed", kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{id}}},
		// The records have timestamps of 1970, and a broker checks the retention soon after its start.
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("-1")}},
	}}
	_, err := req.RequestWith(c.deadline(), c.client)
	c.mustWrite(err)
	c.awaitLeader(name, id)
	return name
}

func (c *cluster) awaitLeader(topic string, leader int32) {
	c.Helper()
	c.eventually(func() bool {
		listed, _ := c.adm.ListTopics(c.Context(), topic)
		return listed[topic].Partitions[0].Leader == leader
	})
}

func (c *cluster) awaitState(id, state string) {
	c.Helper()
	c.eventually(func() bool {
		described, _ := c.adm.DescribeTransactions(c.Context(), id)
		return described[id].State == state
	})
}
