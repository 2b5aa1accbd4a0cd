//go:build long

package kafka

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

const (
	weekOfRetention = "retention.ms=604800000"
	oneDay          = 24 * time.Hour
	halfAWeek       = 7 * oneDay / 2
)

func daysAgo(days int) time.Time { return time.Now().Add(-time.Duration(days) * oneDay) }

// onBothBrokers runs a test with both kinds of broker.
func onBothBrokers(t *testing.T, test func(*testing.T, *cluster)) {
	t.Run("fake", func(t *testing.T) { test(t, newCluster(t)) })
	t.Run("real", func(t *testing.T) { test(t, realCluster(t)) })
}

// stored returns the first n records of a topic as another consumer sees them.
func (c *cluster) stored(topic string, n int) (records []*kgo.Record) {
	c.Helper()
	config := newSourceConfig(topic, []SourceOption{c.brokers()})
	cl, err := config.Open(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	expect.NoError(c.T, err)
	defer cl.Close()
	for ctx := c.deadline(); len(records) < n; {
		fetches := cl.PollFetches(ctx)
		expect.NoError(c.T, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func wantAge(t *testing.T, r *kgo.Record, want time.Duration) {
	t.Helper()
	const longestTest = 10 * time.Minute
	if age := time.Since(r.Timestamp); age < want || age > want+longestTest {
		t.Errorf("the timestamp of %q in topic %s has the age %v, want %v", r.Value, r.Topic, age, want)
	}
}

// writeAt writes the numbers from 0 with these event times.
func (c *cluster) writeAt(topic string, times ...int64) {
	c.Helper()
	w := c.writer(Sink(topic, text{}, c.brokers()), &connectortest.Context{})
	c.mustWrite(w.Write(numbers(0, len(times)), times))
	c.mustWrite(w.Flush(c.deadline()))
}

func TestResultsOfOldEventsStayInTheirTopic(t *testing.T) {
	parallel(t)
	onBothBrokers(t, func(t *testing.T, c *cluster) {
		for mode, to := range map[string]func(stream.Stream[string], string){
			"no guarantee": func(s stream.Stream[string], topic string) {
				stream.To(s, "out", Sink(topic, text{}, c.brokers(), NoGuarantee()))
			},
			"at least once": func(s stream.Stream[string], topic string) {
				stream.To(s, "out", Sink(topic, text{}, c.brokers()))
			},
			"exactly once": func(s stream.Stream[string], topic string) {
				stream.To(s, "out", Sink(topic, text{}, c.brokers(), ExactlyOnce(topic)))
			},
			"write-ahead": func(s stream.Stream[string], topic string) {
				stream.To(s, "out", Sink(topic, text{}, c.brokers(), MarkerTopic(topic+"-markers")).WriteAhead(topic))
			},
		} {
			topic, old := c.topicWith(weekOfRetention), daysAgo(30)
			var log strings.Builder
			o := local.Options{
				Parallelism: 1, Storage: mem.New(), Restart: checkpoint.None{}, Logger: slog.New(slog.NewTextHandler(&log, nil)),
				Checkpoint: checkpoint.Options{Interval: time.Second},
			}
			c.mustWrite(jobtest.Job(t, o, func(j *stream.Job) {
				to(stream.FromSlice(j, "in", []string{"a", "b"}, watermark.Monotonous(func(string) time.Time { return old })), topic)
			}).Run(c.deadline()))
			if c.fake != nil {
				c.fake.ApplyRetention()
			}
			suffix := fmt.Sprintf(" @%d weir.event-time:%[1]d", old.UnixMilli())
			if got := c.records(topic); !slices.Equal(got, []string{"0 =a" + suffix, "0 =b" + suffix}) {
				t.Fatalf("%s: after a check of the retention, the topic has %q", mode, got)
			}
			wantAge(t, c.stored(topic, 1)[0], halfAWeek)
			if strings.Contains(log.String(), "topic="+topic) && strings.Contains(log.String(), "WARN") {
				t.Errorf("%s: the log is\n%s", mode, &log)
			}
		}
	})
}

func TestTimestampsKeepTheirOrder(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith(weekOfRetention)
	var times []int64
	for _, days := range []int{30, 8, 4, 3, 0} {
		times = append(times, daysAgo(days).UnixMilli())
	}
	c.writeAt(topic, times...)
	stored := c.stored(topic, len(times))
	for i, age := range []time.Duration{halfAWeek, halfAWeek, halfAWeek, 3 * oneDay, 0} {
		wantAge(t, stored[i], age)
		if replaced := age == halfAWeek; replaced != (len(stored[i].Headers) == 1) {
			t.Errorf("record %d has the headers %q", i, stored[i].Headers)
		}
	}
}

func TestTimestampFollowsTheTopicOfEachRecord(t *testing.T) {
	parallel(t)
	onBothBrokers(t, func(t *testing.T, c *cluster) {
		w := c.writer(SinkFunc(c.topic(1), func(topic string, r *Record) error {
			r.Topic, r.Key = topic, []byte("k")
			return nil
		}, c.brokers()), &connectortest.Context{})
		old := daysAgo(8).UnixMilli()
		for _, tc := range []struct {
			settings  string
			eventTime int64
			age       time.Duration
			headers   int
		}{
			{weekOfRetention, old, halfAWeek, 1},
			{"retention.ms=7200000", old, time.Hour, 1},
			{weekOfRetention, connector.NoTimestamp, 0, 0},
			{"retention.ms=-1", old, 8 * oneDay, 0},
			{"retention.ms=-1 message.timestamp.before.max.ms=7200000", old, time.Hour, 1},
			{weekOfRetention + " message.timestamp.type=LogAppendTime", old, 0, 0},
			{weekOfRetention + " cleanup.policy=compact", old, 8 * oneDay, 0},
			{weekOfRetention + " cleanup.policy=compact,delete", old, halfAWeek, 1},
		} {
			topic := c.topicWith(strings.Fields(tc.settings)...)
			c.mustWrite(w.Write([]string{topic}, []int64{tc.eventTime}))
			c.mustWrite(w.Flush(c.deadline()))
			r := c.stored(topic, 1)[0]
			if len(r.Headers) != tc.headers {
				t.Errorf("%+v: the headers are %q", tc, r.Headers)
			}
			if !strings.Contains(tc.settings, "LogAppendTime") { // The brokers set that timestamp.
				wantAge(t, r, tc.age)
			}
		}
	})
}

// The broker of weir dev and kafkatest has this setting.
func TestTopicInheritsTheRetentionOfTheBroker(t *testing.T) {
	parallel(t)
	c := newCluster(t, kfake.BrokerConfigs(map[string]string{"log.retention.ms": "-1"}))
	for topic, age := range map[string]time.Duration{c.topicWith(): 8 * oneDay, c.topicWith(weekOfRetention): halfAWeek} {
		c.writeAt(topic, daysAgo(8).UnixMilli())
		wantAge(t, c.stored(topic, 1)[0], age)
	}
}

func TestUnknownRetentionCountsAsAWeek(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith(weekOfRetention)
	fault(c.fake, kmsg.DescribeConfigs, -1, refuseDescribeConfigs)
	c.writeAt(topic, daysAgo(8).UnixMilli())
	wantAge(t, c.stored(topic, 1)[0], halfAWeek)
}

// The log has a timestamp that the sink has already replaced, and that is too old again when it is published.
func TestLatePublicationKeepsTheFirstHeader(t *testing.T) {
	parallel(t)
	onBothBrokers(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		j.configure("retention.ms", "604800000")
		logged := j.store(j.sink(), 1000, "a")
		j.configure("retention.ms", "7200000")
		j.mustWrite(j.publish(j.sink(), logged))
		if got := c.records(j.topic); len(got) != 1 || !strings.HasSuffix(got[0], "=a @1000 weir.event-time:1000") {
			t.Fatalf("the topic has %q", got)
		}
		wantAge(t, c.stored(j.topic, 1)[0], time.Hour)
	})
}

func TestTimestampsNeedNoAllocationForEachRecord(t *testing.T) {
	to := &target{partitions: 1, limits: parseLimits(nil, true)}
	for _, eventTime := range []time.Time{time.Now(), daysAgo(30)} {
		var r kgo.Record
		var counts checkCounts
		allocations := testing.AllocsPerRun(1000, func() {
			r = kgo.Record{Timestamp: eventTime}
			expect.NoError(t, to.checkRecord(&r, now(), &counts))
		})
		if allocations != 0 || eventTimeOf(&r) != eventTime.UnixMilli() {
			t.Errorf("%v: %v allocations for the record %+v", eventTime, allocations, r)
		}
	}
}

func TestSinkDropsAnInheritedEventTime(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic, eventTime := c.topicWith(weekOfRetention), now()
	sink := MessageSink(topic, codec.String(), codec.String(), c.brokers())
	w, err := sink.NewWriter(&connectortest.Context{Ctx: c.deadline()})
	expect.NoError(t, err)
	defer w.Close()
	m := Message[string, string]{Key: "k", Value: "v", Headers: []Header{{HeaderEventTime, []byte("1000")}, {"trace", []byte("7")}}}
	expect.NoError(t, w.Write([]Message[string, string]{m, m}, []int64{eventTime, 2000}))
	expect.NoError(t, w.Flush(c.deadline()))
	wantValues(t, c.records(topic), fmt.Sprintf("0 k=v @%d trace:7", eventTime), "0 k=v @2000 trace:7 weir.event-time:2000")
}

func TestSourcePrefersTheEventTimeHeader(t *testing.T) {
	parallel(t)
	const timestamp = 5000
	cases := []struct {
		headers []string
		want    int64
	}{
		{nil, timestamp},
		{[]string{"1000"}, 1000},
		{[]string{"0"}, 0},
		{[]string{"1000", "9000"}, 9000},
		{[]string{""}, timestamp},
		{[]string{"soon"}, timestamp},
		{[]string{"-7"}, timestamp},
		{[]string{strconv.FormatInt(math.MaxInt64, 10)}, timestamp},
	}
	check := func(t *testing.T, c *cluster) {
		topic := c.topic(1)
		var want []int64
		for _, tc := range cases {
			r := &kgo.Record{Topic: topic, Value: []byte(`"v"`), Timestamp: time.UnixMilli(timestamp)}
			for _, value := range tc.headers {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: HeaderEventTime, Value: []byte(value)}, kgo.RecordHeader{Key: "other"})
			}
			c.record(r)
			want = append(want, tc.want)
		}
		byRecord := func(r *Record, emit func(string, int64)) error { emit("v", r.Millis()); return nil }
		for name, source := range map[string]*TopicSource[string]{
			"in batches": Source(topic, codec.JSON[string](), Until(Latest()), c.brokers()),
			"one by one": Source(topic, text{}, Until(Latest()), c.brokers()),
			"decoder":    SourceFunc(topic, byRecord, Until(Latest()), c.brokers()),
		} {
			run := c.start(source, 1, nil)
			expect.NoError(t, run.Run(c.deadline()))
			var got []int64
			for _, r := range run.Records() {
				got = append(got, r.Time)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: the event times are %v, want %v", name, got, want)
			}
		}
	}
	onBothBrokers(t, check)
	t.Run("by client", func(t *testing.T) { check(t, newCluster(t).fetchByClient()) })
}

// All but the last record have the same timestamp, so the brokers would name the first one for each of these times.
func TestPositionsByTimeFollowTheEventTimeHeader(t *testing.T) {
	parallel(t)
	onBothBrokers(t, func(t *testing.T, c *cluster) {
		topic := c.topicWith(weekOfRetention)
		var times []int64
		for _, days := range []int{30, 20, 25, 10, 1} {
			times = append(times, daysAgo(days).UnixMilli())
		}
		c.writeAt(topic, times...)
		for days, first := range map[int]int{40: 0, 22: 1, 15: 3, 5: 4, 2: 4, 0: 5} {
			at := Timestamp(daysAgo(days))
			wantValues(t, c.read(Source(topic, text{}, Until(at), c.brokers()), 1), numbers(0, first)...)
			for _, start := range []Position{at, Specific(nil, at)} {
				wantValues(t, c.read(Source(topic, text{}, StartAt(start), Until(Latest()), c.brokers()), 1), numbers(first, 5-first)...)
			}
		}

		backfill := c.topicWith(weekOfRetention)
		c.writeAt(backfill, times[:4]...)
		wantValues(t, c.read(Source(backfill, text{}, Until(Timestamp(daysAgo(5))), c.brokers()), 1), numbers(0, 4)...)
	})
}

// The brokers name the oldest record for this time. Only its header shows that it precedes the time.
func TestStartTimeWithinATruncatedBackfillLeavesNoGap(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith(weekOfRetention)
	c.writeAt(topic, daysAgo(30).UnixMilli(), daysAgo(20).UnixMilli(), daysAgo(10).UnixMilli())
	c.deleteBefore(topic, 1)
	ctx, log := loggingContext()
	source := Source(topic, text{}, StartAt(Timestamp(daysAgo(15))), Until(Latest()), c.brokers())
	run, err := connectortest.StartSource(source, 1, nil, ctx)
	expect.NoError(t, err)
	expect.NoError(t, errors.Join(run.Run(c.deadline()), run.Close()))
	wantValues(t, run.Values(), "2")
	if strings.Contains(log.String(), "WARN") {
		t.Errorf("the log is\n%s", log)
	}
}
