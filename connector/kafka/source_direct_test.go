//go:build long

package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/connector/splitreader"
)

// bothFetches runs a test with direct fetches, and with only those of the client.
func bothFetches(t *testing.T, test func(*cluster), opts ...kfake.Opt) {
	parallel(t)
	for name, byClient := range map[string]bool{"direct": false, "client": true} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			c := newCluster(t, opts...)
			c.byClient = byClient
			test(c)
		})
	}
}

// readUpTo reads until total records have arrived, and checks who has fetched the last ones.
func (l *limited) readUpTo(total int64) {
	l.Helper()
	for l.total < total {
		l.step()
	}
	if l.direct.Active() == l.byClient {
		l.Fatalf("direct fetches are active: %t", l.direct.Active())
	}
}

// failure returns the error that ends the fetcher. No record may precede it.
func (l *limited) failure() error {
	l.Helper()
	for ctx := l.deadline(); ; {
		var b splitreader.Batch[int64]
		if err := l.Fetch(ctx, eraseBatch(&b)); err != nil {
			return err
		}
		if len(b.Vals) > 0 {
			l.Fatalf("%s delivered the offsets %v", b.Split, b.Vals)
		}
	}
}

func (l *limited) wantFailure(text string) {
	l.Helper()
	if err := l.failure(); !strings.Contains(err.Error(), text) {
		l.Errorf("got %v, want an error with %q", err, text)
	}
}

// move gives a partition a leader, and the next leader epoch.
func (c *cluster) move(topic string, part, leader int32) {
	c.Helper()
	if err := c.fake.MoveTopicPartition(topic, part, leader); err != nil {
		c.Fatal(err)
	}
}

type countingHook struct{ records atomic.Int64 }

func (h *countingHook) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	h.records.Add(int64(m.NumRecords))
}

type userPool struct{}

func (userPool) GetRecords(n int) []kgo.Record { return make([]kgo.Record, n) }
func (userPool) PutRecords([]kgo.Record)       {}

type throttleHook struct{ calls atomic.Int64 }

func (h *throttleHook) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { h.calls.Add(1) }

func TestOptionsOfTheUserSelectTheFetches(t *testing.T) {
	parallel(t)
	c, hook := newCluster(t), new(countingHook)
	c.byClient = false
	topic := c.topic(1)
	c.put(topic, 0, numbers(0, 3)...)
	for name, test := range map[string]struct {
		option kgo.Opt
		direct bool
	}{
		"FetchMaxWait":           {kgo.FetchMaxWait(time.Second), true},
		"FetchMaxPartitionBytes": {kgo.FetchMaxPartitionBytes(1), true},
		"a hook of connections":  {kgo.WithHooks(new(throttleHook)), true},
		"a hook of batches":      {kgo.WithHooks(hook), false},
		"a hook of records":      {kgo.WithHooks(recordHook{}), false},
		"FetchMaxBytes":          {kgo.FetchMaxBytes(1 << 20), false},
		"Rack":                   {kgo.Rack("a"), false},
		"MaxConcurrentFetches":   {kgo.MaxConcurrentFetches(1), false},
		"no checksums":           {kgo.DisableFetchCRCValidation(), false},
		"an order":               {kgo.ConsumePreferringLagFn(kgo.PreferLagAt(1)), false},
		"a pool":                 {kgo.WithPools(userPool{}), false},
	} {
		l := newLimitedWith(c, 1<<20, Client(test.option), topic)
		l.finishWithin(3, 1<<20)
		if l.direct.Active() != test.direct {
			t.Errorf("with %s, direct fetches are active: %t", name, !test.direct)
		}
	}
	if n := hook.records.Load(); n != 3 {
		t.Errorf("the hook saw %d of 3 records", n)
	}
}

func TestBothFetchesDeliverTheSameRecords(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		topic := c.topic(1)
		for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
			c.fill(topic, 1, 300, []byte(strings.Repeat("v", 100)), 8<<10, codec)
			c.record(&kgo.Record{Topic: topic, Key: []byte("k"), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}, {}}})
		}
		aborted := c.open(topic, 0, "x")
		c.transaction(topic, "commit", "a", "b")
		c.abort(aborted)
		c.put(topic, 0, "c")
		// Many elements per record end a batch within a chunk.
		decode := func(r *Record, emit func(string, int64)) error {
			for range 3 {
				emit(fmt.Sprintf("%d %d %q %q %t %q", r.Offset, r.Millis(), r.Key, r.Value, r.Value == nil, r.Headers), 0)
			}
			return nil
		}
		for records, isolation := range map[int]SourceOption{5*301 + 3: Client(), 5*301 + 4: ReadUncommitted()} {
			c.byClient = true
			want := c.read(SourceFunc(topic, decode, c.brokers(), Until(Latest()), isolation), 1)
			c.byClient = false
			if got := c.read(SourceFunc(topic, decode, c.brokers(), Until(Latest()), isolation), 1); len(got) != 3*records || !slices.Equal(got, want) {
				t.Errorf("%d elements differ from the client's %d, or are not %d", len(got), len(want), 3*records)
			}
		}
	})
}

func TestFetchesFollowLeaders(t *testing.T) {
	bothFetches(t, func(c *cluster) {
		topic := c.topic(3)
		l := newLimited(c, 1<<20, topic)
		for round := range int32(3) {
			for p := range int32(3) {
				c.move(topic, p, (p+round)%3)
			}
			c.fill(topic, 3, 50, []byte("v"), 1<<10, kgo.NoCompression())
			for l.total < int64(round+1)*150+int64(round) {
				l.step()
			}
			l.schedule = directSchedule{} // The client's period is over.
			c.fill(topic, 1, 1, []byte("v"), 1<<10, kgo.NoCompression())
			l.readUpTo(int64(round+1) * 151)
		}
	}, kfake.NumBrokers(3))
}

func TestTruncationUnderARunningReaderIsAnError(t *testing.T) {
	bothFetches(t, func(c *cluster) {
		topic := c.topic(1)
		c.move(topic, 0, 0)
		c.put(topic, 0, "a", "b", "c")
		l := newLimited(c, 1<<20, topic)
		l.readUpTo(3)
		fault(c.fake, kmsg.OffsetForLeaderEpoch, -1, func(req kmsg.Request) kmsg.Response {
			resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
			end := kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: req.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions[0].LeaderEpoch, EndOffset: 1}
			resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{end}}}
			return resp
		})
		c.move(topic, 0, 0) // The same broker serves the fetches, so only the epoch tells.
		c.put(topic, 0, "d")
		l.wantFailure("the log was truncated")
	})
}

// The client may learn of a new leader between its last fetch and the beginning of direct fetches.
func TestDirectFetchesVerifyAPositionOfAnEarlierEpoch(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	c.byClient = false
	topic := c.topic(1)
	c.put(topic, 0, "a", "b")
	c.move(topic, 0, 0)
	c.put(topic, 0, "c", "d", "e")
	l := newLimited(c, 1<<20, topic)
	l.readUpTo(5)
	for next, exists := range map[int64]bool{2: true, 3: false} {
		l.direct.End()
		if !l.direct.Begin([]fetch.Position{{Topic: topic, TopicID: c.fake.TopicInfo(topic).TopicID, Next: next, Epoch: 0}}) {
			t.Fatal("the leader is unknown")
		}
		if got, err := l.direct.Poll(c.deadline()); (err == nil) != exists || (len(got) == 1) != exists {
			t.Errorf("at offset %d of epoch 0, which ends at 2: %d partitions and the error %v", next, len(got), err)
		}
	}
}

func TestFaultsUnderARunningReaderAreErrors(t *testing.T) {
	parallel(t)
	for want, cause := range map[string]func(c *cluster, topic string){
		"the record batch at offset 1 is corrupt": func(c *cluster, _ string) {
			serveBatch(c, func(b []byte) { b[7], b[len(b)-2] = 1, 0 })
		},
		"TOPIC_AUTHORIZATION_FAILED": func(c *cluster, _ string) {
			fault(c.fake, kmsg.Fetch, -1, refuseFetch(kerr.TopicAuthorizationFailed))
		},
		"recreated": func(c *cluster, topic string) {
			c.mustWrite(errors.Join(c.fake.DeleteTopic(topic), c.fake.CreateTopic(topic, 1, nil)))
			c.fill(topic, 1, 3, []byte("new"), 1<<10, kgo.NoCompression())
		},
	} {
		t.Run(want, func(t *testing.T) {
			bothFetches(t, func(c *cluster) {
				topic := c.topic(1)
				c.put(topic, 0, "a")
				l := newLimited(c, 1<<20, topic)
				l.readUpTo(1)
				cause(c, topic)
				l.wantFailure(want)
			})
		})
	}
}

// The client verifies a position before it fetches, and retries that for a topic that does not exist.
func TestDeletionIsFoundAfterTheClientHasTakenASplitAgain(t *testing.T) {
	bothFetches(t, func(c *cluster) {
		topic := c.topic(1)
		c.put(topic, 0, "a")
		l := newLimitedWith(c, 1<<20, StartTimeout(shortTimeout), topic)
		l.readUpTo(1)
		c.mustWrite(c.fake.DeleteTopic(topic))
		l.endDirect()
		l.rewind(l.poller.splits[partition{topic, 0}])
		l.wantFailure("no topic " + topic)
	})
}

func TestRetentionPassesAPausedSplit(t *testing.T) {
	bothFetches(t, func(c *cluster) {
		topic := c.topic(2)
		c.put(topic, 0, "a")
		l := newLimited(c, 1<<20, topic)
		l.readUpTo(1)
		paused := []string{splitID(partition{topic, 0})}
		l.PauseSplits(paused, nil)
		for i := range int64(2) { // The second record proves that no fetch names the paused partition.
			c.put(topic, 1, "b")
			l.readUpTo(2 + i)
		}
		c.put(topic, 0, "c", "d")
		c.mustWrite(c.fake.DeleteRecords(topic, 0, 2))
		l.PauseSplits(nil, paused)
		if missing, ok := errors.AsType[*MissingOffsetError](l.failure()); !ok || missing.Offset != 1 {
			c.Errorf("got %v, want offset 1 to be missing", missing)
		}
	})
}

func TestThrottledFetchesContinue(t *testing.T) {
	bothFetches(t, func(c *cluster) {
		topic, hook := c.topic(1), new(throttleHook)
		c.put(topic, 0, "a")
		l := newLimitedWith(c, 1<<20, Client(kgo.WithHooks(hook)), topic)
		l.readUpTo(1)
		fault(c.fake, kmsg.Fetch, 1, func(req kmsg.Request) kmsg.Response {
			resp := req.ResponseKind().(*kmsg.FetchResponse)
			resp.ThrottleMillis = 20
			return resp
		})
		for i := range int64(2) { // A fetch that waits already may return the first record.
			c.put(topic, 0, "b")
			l.readUpTo(2 + i)
		}
		if n := hook.calls.Load(); n != 1 {
			c.Errorf("the client has noted %d throttled responses, want 1", n)
		}
	})
}

func TestClientPeriodDoublesUntilDirectFetchesLast(t *testing.T) {
	var s directSchedule
	now := time.Unix(0, 0)
	for i, want := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60, 1} {
		s.began = now
		if i == 8 {
			now = now.Add(time.Minute)
		}
		s.failed(now)
		if s.notBefore.Sub(now) != want*time.Second {
			t.Errorf("after error %d the client reads for %v, want %d s", i, s.notBefore.Sub(now), want)
		}
		now = s.notBefore
	}
}

// Readers with both kinds of fetches pass the death of a leader, and then fail at an unclean election.
// The subtest keeps this test out of the runs on a single broker.
func TestRealLeaderChanges(t *testing.T) { t.Run("cluster", testRealLeaderChanges) }

func testRealLeaderChanges(t *testing.T) {
	dir := os.Getenv("WEIR_KAFKA_CLUSTER")
	if dir == "" {
		t.Skip("set WEIR_KAFKA_CLUSTER to the directory of three brokers of scripts/kafka/kafka.sh")
	}
	c := realCluster(t)
	broker := func(command, n string) {
		t.Helper()
		if out, err := exec.CommandContext(context.WithoutCancel(t.Context()), "../../scripts/kafka/kafka.sh", command, dir, n).CombinedOutput(); err != nil {
			t.Fatalf("%s broker %s: %v: %s", command, n, err, out)
		}
	}
	topic := fmt.Sprintf("leaders-%d", time.Now().UnixNano())
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("1")}, {Name: "unclean.leader.election.enable", Value: new("true")}},
	}}
	created, err := create.RequestWith(c.deadline(), c.client)
	c.mustWrite(err)
	c.mustWrite(kerr.ErrorForCode(created.Topics[0].ErrorCode))
	// The client of the test retries until the partition has a leader.
	c.put(topic, 0, numbers(0, 3)...)
	var readers []*limited
	for _, byClient := range []bool{false, true} {
		own := *c
		own.byClient = byClient
		l := newLimited(&own, 1<<20, topic)
		l.readUpTo(3)
		readers = append(readers, l)
	}

	broker("kill", "2")
	c.put(topic, 0, numbers(3, 3)...)
	for _, l := range readers {
		for l.total < 6 {
			l.step()
		}
		l.schedule = directSchedule{}
	}
	c.put(topic, 0, "6")
	for _, l := range readers {
		l.readUpTo(7)
	}

	// Broker 2 returns with only the first three records, and then gets more than the readers have read.
	broker("kill", "3")
	defer broker("restart", "3")
	broker("restart", "2")
	c.fill(topic, 1, 10, []byte("new"), 1<<10, kgo.NoCompression())
	for _, l := range readers {
		l.wantFailure("truncated")
	}
}
