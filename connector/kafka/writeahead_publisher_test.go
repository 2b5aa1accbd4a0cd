//go:build long

package kafka

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestPublisherLosesTheResponseToItsCommit(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		// The library repeats the commit, or the committer reads the marker.
		for _, retries := range []int{20, 0} {
			j := newLogJob(c)
			var armed atomic.Bool
			s := j.sink(Client(kgo.RequestRetries(retries), kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, host)
				if err != nil {
					return nil, err
				}
				return &responseDroppingConn{Conn: conn, armed: &armed}, nil
			})))
			stored := append(j.store(s, 1, "a"), j.store(s, 1, "b")...)
			armed.Store(true)
			j.mustWrite(j.publish(s, stored))
			if armed.Load() {
				t.Error("no response was lost")
			}
			j.wantPublished("a", "b")
		}
	})
}

func TestFencedPublisherCannotRepeatABatch(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		stored := j.store(j.sink(), 1, "a")
		err := j.publishWith(j.sink(), stored, func(p *publisher, b *logBatch) error {
			j.mustWrite(j.publisher(j.sink()).Publish(j.deadline(), b))
			return p.Publish(j.deadline(), b)
		})
		wantFatal(t, err, false)
		j.wantPublished("a")

		stored = j.store(j.sink(), 1, "b")
		err = j.publishWith(j.sink(), stored, j.pausedBeforeCommit(func() { j.mustWrite(j.publish(j.sink(), stored)) }))
		wantFatal(t, err, false)
		j.wantPublished("a", "b")
	})
}

func TestOlderProcessOnlyCausesARetry(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		err := j.publishWith(j.sink(), j.store(j.sink(), 1, "a"), j.pausedBeforeCommit(func() { j.wantMarker(j.publisher(j.sink()), 0) }))
		expect.Error(t, err, "another process of the job")
		j.wantPublished("a")
	})
}

func TestPublishComparesTheMarker(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	err := j.publishWith(j.sink(), j.store(j.sink(), 1, "a"), func(p *publisher, b *logBatch) error {
		j.mustWrite(p.Publish(j.deadline(), b))
		expect.Error(t, j.publisher(j.sink()).Publish(j.deadline(), b), "is 1000001 instead of 0")
		return p.Publish(j.deadline(), b)
	})
	expect.Error(t, err, "is 1000001 instead of 0")
	j.wantPublished("a")
}

// If a partition has forgotten a producer, the batch must fail. If the library initialized the
// transactional id again and repeated the records, another process could have published them already.
func TestPublisherFailsIfAPartitionHasForgottenItsProducer(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	stored := append(j.store(j.sink(), 1, "a"), j.store(j.sink(), 1, "b")...)
	p := j.publisher(j.sink())
	var failure error
	s := *j.sink()
	s.log = logSinkOf(publishFunc{p, func(ctx context.Context, b *logBatch) error {
		if b.Previous == 0 {
			return p.Publish(ctx, b)
		}
		fault(j.fake, kmsg.Produce, 1, func(req kmsg.Request) kmsg.Response {
			resp := refuseProduce(kerr.UnknownProducerID)(req).(*kmsg.ProduceResponse)
			resp.Topics[0].Partitions[0].LogStartOffset = 100
			return resp
		})
		failure = p.Publish(ctx, b)
		j.mustWrite(j.publisher(j.sink()).Publish(ctx, b))
		return failure
	}})
	j.mustWrite(j.publish(&s, stored))
	expect.Error(t, failure, "UNKNOWN_PRODUCER_ID")
	j.wantPublished("a", "b")
}

func TestOutageLongerThanTheTransactionTimeout(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		s := j.sink(TransactionTimeout(shortTimeout))
		stored := j.store(s, 1, "a", "b")
		err := j.publishWith(s, stored, j.pausedBeforeCommit(func() { j.wantPublished() }))
		expect.Error(t, err, "kafka.TransactionTimeout is 3s", "writeahead.MaxBatchBytes")
		wantFatal(t, err, false)
		j.mustWrite(j.publish(s, stored))
		j.wantPublished("a", "b")
	})
}

func TestCanceledPublishAbortsItsTransaction(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	stored := j.store(j.sink(), 1, "a")
	ctx, cancel := context.WithCancel(j.deadline())
	defer cancel()
	var produced atomic.Int64
	j.fake.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		j.fake.KeepControl()
		if produced.Add(1) == 1 || ctx.Err() != nil {
			return nil, nil, false //nolint:nilerr // After the cancellation, the broker handles the requests.
		}
		cancel()
		return nil, errors.New("the marker does not arrive"), true
	})
	if err := j.committer(j.sink(), j.attempt()).Commit(ctx, stored); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	j.wantPublished()
	j.mustWrite(j.publish(j.sink(), stored))
	j.wantPublished("a")
}

func TestToolsIgnoreWriteAheadTransactions(t *testing.T) {
	parallel(t)
	if _, name, ok := ParseTransactionalID(writeAheadID("a.b.1.c.2", writeahead.Key{Lineage: "3", Operator: "4"})); ok {
		t.Errorf("the id is parsed as %v", name)
	}
	j := newLogJob(newCluster(t))
	j.mustWrite(j.publishWith(j.sink(), j.store(j.sink(), 1, "a"), j.pausedBeforeCommit(func() {
		tool := NewTransactions(j.brokers())
		defer tool.Close()
		if listed, err := tool.List(j.deadline(), true, func(string, twophase.Name) bool { return true }); len(listed) != 0 || err != nil {
			t.Errorf("listed %v: %v", listed, err)
		}
	})))
}

func TestMarkerThatHasGoneBackwardsIsFatal(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
		c.record(&kgo.Record{Topic: j.markers, Key: []byte(j.key.String())})
		err := j.publish(j.sink(), j.store(j.sink(), 1, "b"))
		expect.Error(t, err, "has gone backwards from 1000001 to 0")
		wantFatal(t, err, true)
		j.wantPublished("a")
	})
}

// The other transaction may belong to a second sink of the job, which recovers after this sink.
func TestMarkerIsNotHiddenByAForeignTransaction(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		p := j.publisher(j.sink())
		c.record(j.markerRecord(j.key.String(), 1))
		end := j.begin(j.markerRecord("other.out", 7))
		c.record(j.markerRecord(j.key.String(), 2))
		j.wantMarker(p, 2)
		j.begin(j.markerRecord(j.key.String(), 3))(kgo.TryCommit)
		j.begin(j.markerRecord(j.key.String(), 4))(kgo.TryAbort)
		undecided := j.begin(j.markerRecord(j.key.String(), 5))
		j.wantMarker(p, 3)
		undecided(kgo.TryAbort)
		end(kgo.TryCommit)
		j.wantMarker(p, 3)
	})
}

func TestMarkerIsFoundAmongOtherRecords(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		p := j.publisher(j.sink())
		j.wantMarker(p, 0)
		j.begin(j.markerRecord(j.key.String(), 1))(kgo.TryCommit)
		j.begin(j.markerRecord(j.key.String(), 2))(kgo.TryCommit)
		j.begin(j.markerRecord(j.key.String(), 3))(kgo.TryAbort)
		j.wantMarker(p, 2)
		var others []*kgo.Record
		for i := range 10 * firstMarkerWindow {
			others = append(others, j.markerRecord(strconv.Itoa(i%10)+".out", 9))
		}
		j.mustWrite(c.client.ProduceSync(j.deadline(), others...).FirstErr())
		j.begin(j.markerRecord(j.key.String(), 4))(kgo.TryAbort)
		j.wantMarker(p, 2)
		if c.fake != nil {
			c.fake.Compact()
			j.wantMarker(p, 2)
		}

		c.record(&kgo.Record{Topic: j.markers, Key: []byte(j.key.String()), Value: []byte(`{"version":2}`)})
		_, err := p.Marker(j.deadline(), j.key)
		expect.Newer(t, err, "marker topic "+j.markers, "it has version 2")
		wantFatal(t, err, true)
	})
}

func TestMarkerStaysInItsPartition(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	_, err := j.adm.CreateTopic(t.Context(), 4, 1, map[string]*string{"cleanup.policy": new("compact")}, j.markers)
	j.mustWrite(err)
	s := j.sink(Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())))
	j.mustWrite(j.publish(s, append(j.store(s, 1, "a"), j.store(s, 1, "b")...)))
	j.wantMarker(j.publisher(s), 2_000_001)
}

func TestMarkerTopicMustBeCompactedOnly(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		for _, policy := range []string{"delete", "compact,delete"} {
			j := newLogJob(c)
			err := j.publish(j.sink(MarkerTopic(c.topicWith("cleanup.policy="+policy))), nil)
			expect.Error(t, err, "it has cleanup.policy="+policy, "set cleanup.policy=compact")
			wantFatal(t, err, true)
		}
	})
}

func TestMarkerTopicWithoutPermission(t *testing.T) {
	parallel(t)
	for key, refuse := range map[kmsg.Key]func(kmsg.Request) kmsg.Response{
		kmsg.DescribeConfigs: refuseDescribeConfigs,
		kmsg.Fetch:           refuseFetch(kerr.TopicAuthorizationFailed),
	} {
		j := newLogJob(newCluster(t))
		j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
		stored := j.store(j.sink(), 1, "b")
		fault(j.fake, key, -1, refuse)
		err := j.publish(j.sink(), stored)
		expect.Error(t, err, "marker topic "+j.markers, "allow Read, Write and DescribeConfigs")
		wantFatal(t, err, true)
	}
}

func TestEmptyFetchIsNotALostMarker(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
	end := j.fake.PartitionInfo(j.markers, markerPartition).HighWatermark
	fault(j.fake, kmsg.Fetch, 2, func(req kmsg.Request) kmsg.Response {
		resp := refuseFetch(&kerr.Error{})(req).(*kmsg.FetchResponse)
		resp.Topics[0].Partitions[0].HighWatermark = end
		return resp
	})
	j.wantMarker(j.publisher(j.sink()), 1_000_001)
}

func TestMarkerTopicWhereSegmentBytesIsFixed(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	j.fake.ControlKey(int16(kmsg.CreateTopics), func(req kmsg.Request) (kmsg.Response, error, bool) {
		j.fake.KeepControl()
		for _, setting := range req.(*kmsg.CreateTopicsRequest).Topics[0].Configs {
			if setting.Name == "segment.bytes" {
				resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
				resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: j.markers, ErrorCode: kerr.InvalidConfig.Code}}
				return resp, nil, true
			}
		}
		return nil, nil, false
	})
	j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
	j.wantPublished("a")
}

func TestMarkerTopicIsReplicatedLikeTheOutput(t *testing.T) {
	parallel(t)
	for _, c := range []struct{ byDefault, output, want int16 }{{1, 3, 3}, {3, 2, 3}, {1, 1, 1}} {
		j := newLogJob(newCluster(t, kfake.NumBrokers(3)))
		j.topic = "output"
		for name, replicas := range map[string]int16{j.topic: c.output, "other": 3} {
			_, err := j.adm.CreateTopic(t.Context(), 1, replicas, nil, name)
			j.mustWrite(err)
		}
		j.fake.ControlKey(int16(kmsg.CreateTopics), func(req kmsg.Request) (kmsg.Response, error, bool) {
			if topic := &req.(*kmsg.CreateTopicsRequest).Topics[0]; topic.ReplicationFactor == -1 {
				topic.ReplicationFactor = c.byDefault
			}
			return nil, nil, false
		})
		p := j.publisher(j.sink())
		if got := j.fake.TopicInfo(j.markers).NumReplicas; got != int(c.want) {
			t.Errorf("%+v: the marker topic has %d replicas", c, got)
		}
		var log strings.Builder
		p.session.markers.warnOfFewReplicas(j.deadline(), slog.New(slog.NewTextHandler(&log, nil)), "other")
		if strings.Contains(log.String(), "fewer replicas") != (c.want < 3) {
			t.Errorf("%+v: beside a topic with three replicas, the log is %q", c, log.String())
		}
	}
}
