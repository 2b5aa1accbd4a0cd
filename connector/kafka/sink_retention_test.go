//go:build long

package kafka

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

const (
	weekOfRetention  = "retention.ms=604800000"
	retentionWarning = "older than the retention of its topic"
)

func daysAgo(days int) time.Time { return time.Now().AddDate(0, 0, -days) }

func TestSinkWarnsOfRecordsThatRetentionDeletesAtOnce(t *testing.T) {
	parallel(t)
	run := func(t *testing.T, c *cluster) {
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
			topic := c.topicWith(weekOfRetention)
			var log strings.Builder
			o := embedded.Options{
				Parallelism: 16, Storage: mem.New(), Restart: checkpoint.None{}, Logger: slog.New(slog.NewTextHandler(&log, nil)),
				Checkpoint: checkpoint.Options{Interval: time.Second},
			}
			c.mustWrite(jobtest.Job(t, o, func(j *stream.Job) {
				old := watermark.Monotonous(func(string) time.Time { return daysAgo(8) })
				to(stream.Rebalance(stream.FromSlice(j, "in", numbers(0, 100), old)), topic)
			}).Run(c.deadline()))
			if strings.Count(log.String(), retentionWarning) != 1 || !strings.Contains(log.String(), "topic="+topic+" "+weekOfRetention) {
				t.Errorf("%s: want one warning in:\n%s", mode, &log)
			}
		}
	}
	t.Run("fake", func(t *testing.T) { run(t, newCluster(t)) })
	t.Run("real", func(t *testing.T) { run(t, realCluster(t)) })
}

func TestRetentionWarningFollowsTheTopicOfEachRecord(t *testing.T) {
	parallel(t)
	run := func(t *testing.T, c *cluster) {
		ctx, log := loggingContext()
		w := c.writer(SinkFunc(c.topic(1), func(topic string, r *Record) error {
			r.Topic, r.Key = topic, []byte("k")
			return nil
		}, c.brokers()), ctx)
		old := daysAgo(8).UnixMilli()
		for _, tc := range []struct {
			settings  string
			timestamp int64
			warnings  int
		}{
			{weekOfRetention, old, 1},
			{weekOfRetention, daysAgo(6).UnixMilli(), 0},
			{weekOfRetention, connector.NoTimestamp, 0},
			{"retention.ms=-1", old, 0},
			{weekOfRetention + " message.timestamp.type=LogAppendTime", old, 0},
			{weekOfRetention + " cleanup.policy=compact", old, 0},
			{weekOfRetention + " cleanup.policy=compact,delete", old, 1},
		} {
			log.Reset()
			topic := c.topicWith(strings.Fields(tc.settings)...)
			c.mustWrite(w.Write([]string{topic, topic}, []int64{tc.timestamp, tc.timestamp}))
			c.mustWrite(w.Flush(c.deadline()))
			if strings.Count(log.String(), retentionWarning) != tc.warnings {
				t.Errorf("%+v: the log is %q", tc, log)
			}
		}
	}
	t.Run("fake", func(t *testing.T) { run(t, newCluster(t)) })
	t.Run("real", func(t *testing.T) { run(t, realCluster(t)) })
}

// The broker of weir dev and kafkatest has this setting.
func TestTopicInheritsTheRetentionOfTheBroker(t *testing.T) {
	parallel(t)
	c := newCluster(t, kfake.BrokerConfigs(map[string]string{"log.retention.ms": "-1"}))
	for topic, warnings := range map[string]int{c.topic(1): 0, c.topicWith(weekOfRetention): 1} {
		ctx, log := loggingContext()
		w := c.writer(Sink(topic, text{}, c.brokers()), ctx)
		c.mustWrite(w.Write([]string{"a"}, []int64{daysAgo(8).UnixMilli()}))
		c.mustWrite(w.Flush(c.deadline()))
		if strings.Count(log.String(), retentionWarning) != warnings {
			t.Errorf("want %d warnings for topic %s in %q", warnings, topic, log)
		}
	}
}

func TestUnknownRetentionCausesNoWarning(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith(weekOfRetention)
	fault(c.fake, kmsg.DescribeConfigs, -1, refuseDescribeConfigs)
	ctx, log := loggingContext()
	w := c.writer(Sink(topic, text{}, c.brokers()), ctx)
	c.mustWrite(w.Write([]string{"a"}, []int64{daysAgo(8).UnixMilli()}))
	c.mustWrite(w.Flush(c.deadline()))
	wantValues(t, c.values(topic), "a")
	if strings.Contains(log.String(), retentionWarning) || !strings.Contains(log.String(), "allow DescribeConfigs") {
		t.Errorf("log: %s", log)
	}
}
