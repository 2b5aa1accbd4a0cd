//go:build long

package kafka

import (
	"bytes"
	"crypto/rand"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// noise returns n bytes that cannot be compressed.
func noise(n int) string {
	b := make([]byte, n)
	rand.Read(b)
	return string(b)
}

func loggingContext() (*connectortest.Context, *bytes.Buffer) {
	var log bytes.Buffer
	return &connectortest.Context{Log: slog.New(slog.NewTextHandler(&log, nil))}, &log
}

// refuseProduce answers Produce with an error for each partition.
func refuseProduce(err *kerr.Error) func(kmsg.Request) kmsg.Response {
	return func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		for _, t := range req.(*kmsg.ProduceRequest).Topics {
			rt := kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				rp := kmsg.NewProduceResponseTopicPartition()
				rp.Partition, rp.ErrorCode = p.Partition, err.Code
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp
	}
}

func refuseDescribeConfigs(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	for _, r := range req.(*kmsg.DescribeConfigsRequest).Resources {
		resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{
			ErrorCode: kerr.TopicAuthorizationFailed.Code, ResourceType: r.ResourceType, ResourceName: r.ResourceName,
		})
	}
	return resp
}

func TestSizeLimitsComeFromTheTopic(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		const limit = 128 << 10
		small, large := c.topicWith("max.message.bytes="+strconv.Itoa(limit)), c.topicWith("max.message.bytes=8388608")
		var many []string
		for range 2000 {
			many = append(many, noise(260))
		}
		largest := limit
		for batchSize(&kgo.Record{Value: make([]byte, largest)}) > limit {
			largest--
		}
		many = append(many, noise(largest))
		huge := noise(2 << 20)
		// The second topic is one that only the encoder names.
		sink := SinkFunc(small, func(v string, r *Record) error {
			r.Value = []byte(v)
			if len(v) == len(huge) {
				r.Topic = large
			}
			return nil
		}, c.brokers())
		c.mustWrite(writeBatches(c, sink, &connectortest.Context{}, append(many, huge)))
		if !slices.Equal(c.values(small), many) || !slices.Equal(c.values(large), []string{huge}) {
			t.Error("the topics do not hold what was written")
		}
		if largest < limit-100 {
			t.Errorf("the largest value has only %d of %d bytes", largest, limit)
		}
	})
}

func TestBatchLimitOfTheCodeWins(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith("max.message.bytes=10000")
	write := func(limit int32) error {
		sink := Sink(topic, codec.String(), c.brokers(), Client(kgo.ProducerBatchMaxBytes(limit)))
		return writeBatches(c, sink, &connectortest.Context{}, []string{strings.Repeat("a", 20000)})
	}
	c.mustWrite(write(30000)) // The topic's limit applies to the compressed batch.
	expect.Error(t, write(15000), "15000 bytes (kgo.ProducerBatchMaxBytes")
}

func TestUnreadableTopicSettings(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith("max.message.bytes=10000")
	fault(c.fake, kmsg.DescribeConfigs, -1, refuseDescribeConfigs)
	ctx, log := loggingContext()
	err := writeBatches(c, Sink(topic, codec.String(), SkipUnwritable(), c.brokers()), ctx, []string{"a"}, []string{noise(20000)})
	expect.Error(t, err, topic, "max.message.bytes", "allow DescribeConfigs")
	wantFatal(t, err, true)
	wantValues(t, c.values(topic), "a")
	if strings.Count(log.String(), "cannot read the settings of a topic") != 1 || !strings.Contains(log.String(), "max.message.bytes=1000012") {
		t.Errorf("log: %s", log)
	}
}

func TestRefusedContentIsFatalAndNamesTheSetting(t *testing.T) {
	parallel(t)
	for answer, setting := range map[*kerr.Error]string{
		kerr.MessageTooLarge: "max.message.bytes", kerr.RecordListTooLarge: "segment.bytes",
		kerr.InvalidTimestamp: "message.timestamp.after.max.ms", kerr.InvalidRecord: "cleanup.policy=compact",
	} {
		c := newCluster(t)
		fault(c.fake, kmsg.Produce, -1, refuseProduce(answer))
		j := newJob(c)
		j.start(1, nil)
		j.write(1)
		_, exactlyOnce := j.tryCheckpoint()
		for _, err := range []error{exactlyOnce, writeBatches(c, Sink(j.topic, text{}, c.brokers()), &connectortest.Context{}, []string{"a"})} {
			expect.Error(t, err, j.topic, answer.Message, setting)
			wantFatal(t, err, true)
		}
	}
}

func TestLoweredLimitRestartsTheJob(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	sink := Sink(topic, codec.String(), c.brokers())
	w := c.writer(sink, &connectortest.Context{})
	if _, err := c.adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("10000")}}, topic); err != nil {
		t.Fatal(err)
	}
	c.mustWrite(w.Write([]string{noise(20000)}, []int64{now()}))
	err := w.Flush(c.deadline())
	expect.Error(t, err, "the settings of the topic have changed")
	wantFatal(t, err, false)
}

func TestTimestampsThatTheTopicRefusesAreReplaced(t *testing.T) {
	parallel(t)
	run := func(t *testing.T, c *cluster, topic string, near int64, far ...int64) {
		ctx, log := loggingContext()
		w := c.writer(Sink(topic, text{}, c.brokers()), ctx)
		before := now()
		c.mustWrite(w.Write(numbers(0, 1+len(far)), append([]int64{near}, far...)))
		c.mustWrite(w.Flush(c.deadline()))
		got := c.fetch(topic)
		if len(got) != 1+len(far) || got[0].Millis() != near || len(got[0].Headers) != 0 {
			t.Fatalf("got %+v", got)
		}
		stored := c.stored(topic, len(got))
		for i, r := range got[1:] {
			at := stored[1+i].Timestamp.UnixMilli()
			// The only limit for old timestamps in this test is an hour.
			earliest := before - time.Hour.Milliseconds()/2
			if far[i] > before {
				earliest = before
			}
			if at < earliest || at > now() || header(r, HeaderEventTime) != strconv.FormatInt(far[i], 10) {
				t.Errorf("event time %d: got %+v at %d", far[i], r, at)
			}
		}
		if n := ctx.Counter("timestampsReplaced"); n != int64(len(far)) || strings.Contains(log.String(), "WARN") {
			t.Errorf("%d timestamps replaced; log: %s", n, log)
		}
	}
	hour := time.Hour.Milliseconds()
	t.Run("default of Kafka 4", func(t *testing.T) {
		c := newCluster(t)
		run(t, c, c.topic(1), now()+hour/2, now()+24*hour, math.MaxInt64)
	})
	t.Run("real", func(t *testing.T) {
		c := realCluster(t)
		topic := c.topicWith("message.timestamp.after.max.ms="+strconv.FormatInt(3*hour, 10), "message.timestamp.before.max.ms="+strconv.FormatInt(hour, 10))
		run(t, c, topic, now()+2*hour, now()+24*hour, now()-2*hour)
	})
}

func TestTimestampLimitsOfEachRelease(t *testing.T) {
	parallel(t)
	const (
		now, hour                 = 1 << 40, 3600_000
		after, before, difference = "message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "message.timestamp.difference.max.ms"
		off                       = "9223372036854775807"
	)
	for _, test := range []struct {
		settings   map[string]string
		kafka4     bool
		ahead, old bool // True if the sink replaces a timestamp that is two hours ahead, or two hours old.
	}{
		{nil, true, true, false},
		{nil, false, false, false},
		{map[string]string{after: off, before: off}, true, false, false},
		{map[string]string{after: "3600000", before: "0"}, true, true, true},
		{map[string]string{after: "3600000", before: "0", "message.timestamp.type": "LogAppendTime"}, true, false, false},
		{map[string]string{difference: off}, false, false, false},
		{map[string]string{difference: "1000", after: off, before: off}, false, true, true},
		{map[string]string{difference: "1000", after: "36000000", before: off}, false, false, true},
	} {
		l := parseLimits(test.settings, test.kafka4)
		replaced := func(eventTime int64) bool { return l.timestampFor(eventTime, now) != eventTime }
		if ahead, old := replaced(now+2*hour), replaced(now-2*hour); ahead != test.ahead || old != test.old {
			t.Errorf("%v, Kafka 4 %v: got %v and %v", test.settings, test.kafka4, ahead, old)
		}
	}
}
