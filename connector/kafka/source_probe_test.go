//go:build long

package kafka

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// probed is a probe of partition 0 whose rounds the test runs.
type probed struct {
	*probe
	c     *cluster
	split Split
	meter connectortest.Context
}

func newProbed(c *cluster, topic string) *probed {
	c.Helper()
	config := &Source(topic, text{}, c.brokers()).config
	cl, err := config.Open(append(config.consumerOptions(), kgo.ConsumeTopics(topic), kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()))...)
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(cl.Close)
	topics, err := c.adm.ListTopics(c.deadline(), topic)
	if err != nil {
		c.Fatal(err)
	}
	p := &probed{c: c, split: Split{Topic: topic, TopicID: topics[topic].ID, Stop: NoStop}}
	p.probe = newProbe(config, consumer{Client: cl}, &p.meter)
	p.stop = func() {} // No goroutine runs rounds.
	p.watch(p.split)
	return p
}

// want runs a round and checks the lag, and whether the partition is confirmed empty at an offset.
func (p *probed) want(offset int64, caughtUp bool, lag int64) {
	p.c.Helper()
	p.moved(p.split.partition(), offset)
	if failure := p.round(p.c.deadline()); failure != nil {
		p.c.Fatal(failure.err)
	}
	if at := p.caughtUp(p.split.At(offset, -1)); at.IsZero() == caughtUp {
		p.c.Errorf("at offset %d the confirmation is %v, want one: %t", offset, at, caughtUp)
	}
	if got, set := p.meter.Gauge("pendingRecords", p.split.SplitID()); !set || got != lag {
		p.c.Errorf("at offset %d the lag is %d (set: %t), want %d", offset, got, set, lag)
	}
}

func TestProbeConfirmsOnlyAnEmptyPartition(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		topic := c.topic(1)
		c.put(topic, 0, "a", "b")
		p := newProbed(c, topic)
		p.want(0, false, 2)
		p.want(2, true, 0)
		if at := p.caughtUp(p.split.At(1, -1)); !at.IsZero() {
			t.Error("the partition is confirmed although a fetched record is not emitted")
		}
		c.transaction(topic, "open", "c")
		p.want(2, false, 0)
	})
}

func TestProbePassesOverRecordsThatAreNeverDelivered(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	c.put(topic, 0, "a")
	c.transaction(topic, "abort", "b", "c")
	p := newProbed(c, topic)
	p.client.PollFetches(c.deadline()) // The client learns the leader.
	p.update(p.split.partition(), func(pr *progress) { pr.Next, pr.movedAt = 1, time.Now().Add(time.Hour) })
	p.want(1, false, 3)
	p.update(p.split.partition(), func(pr *progress) { pr.movedAt = time.Now().Add(-stuckAfter) })
	p.want(1, true, 0)
}

func TestUnreachableBrokerIsReportedAndMakesNothingIdle(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	monitor := health.NewMonitor(slog.New(slog.DiscardHandler))
	meter := &connectortest.Context{Ctx: health.NewContext(c.deadline(), monitor)}
	run, err := connectortest.StartSource(Source(topic, text{}, c.brokers(), DiscoverEvery(0)), 1, nil, meter)
	if err != nil {
		t.Fatal(err)
	}
	defer run.Close()
	split := splitID(partition{topic, 0})
	confirmed := func() bool {
		at, _ := connector.CaughtUp(run.Reader(0), split)
		return !at.IsZero()
	}
	// Neither condition wakes the reader.
	until := func(done func() bool) {
		t.Helper()
		for !done() {
			ctx, cancel := context.WithTimeout(meter.Ctx, 50*time.Millisecond)
			_ = run.Until(ctx, done)
			cancel()
			if _, err := run.Step(); err != nil || meter.Ctx.Err() != nil {
				t.Fatalf("error %v; problems: %+v", err, monitor.Problems())
			}
		}
	}
	until(confirmed)
	c.fake.Close()
	until(func() bool { return len(monitor.Problems()) > 0 })
	if p := monitor.Problems()[0]; p.Address != c.servers[0] || p.Cause == "" {
		t.Errorf("the problem is %+v, want the address %s and a cause", p, c.servers[0])
	}
	if lag, set := meter.Gauge("pendingRecords", split); set || confirmed() {
		t.Errorf("without a broker the lag is %d (set: %t), and the partition is confirmed: %t", lag, set, confirmed())
	}
}

// serveBatch answers every fetch with one batch at offset 0, after damage has changed it.
func serveBatch(c *cluster, damage func(batch []byte)) {
	record := kmsg.Record{Value: []byte("a")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	b := kmsg.RecordBatch{Magic: 2, NumRecords: 1, ProducerID: -1, Records: record.AppendTo(nil)}
	batch := b.AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	damage(batch)
	c.fake.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		answer := r.ResponseKind().(*kmsg.FetchResponse)
		for _, t := range r.(*kmsg.FetchRequest).Topics {
			p := kmsg.NewFetchResponseTopicPartition()
			p.HighWatermark = 1
			p.LastStableOffset = 1
			p.RecordBatches = batch
			answer.Topics = append(answer.Topics, kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}})
		}
		return answer, nil, true
	})
}

func TestCorruptBatchIsAnError(t *testing.T) {
	parallel(t)
	for name, damage := range map[string]func([]byte){
		"checksum": func(b []byte) { b[len(b)-2] ^= 1 },
		"magic":    func(b []byte) { b[16] = 9 },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			topic := c.topic(1)
			c.put(topic, 0, "a")
			serveBatch(c, damage)
			run, err := connectortest.StartSource(Source(topic, text{}, c.brokers()), 1, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer run.Close()
			if err := run.Count(c.deadline(), 1); err == nil || !strings.Contains(err.Error(), topic+"[0]: the record batch at offset 0 is corrupt") {
				t.Errorf("got %v, want an error with topic, partition and offset", err)
			}
		})
	}
}

func TestBatchWithACorruptLengthIsReported(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	c.put(topic, 0, "a")
	p := newProbed(c, topic)
	p.client.PollFetches(c.deadline()) // The client learns the leader.
	serveBatch(c, func(b []byte) { b[9] = 1 })
	p.update(p.split.partition(), func(pr *progress) { pr.movedAt = time.Now().Add(-stuckAfter) })
	failure := p.round(c.deadline())
	if failure == nil {
		t.Fatal("the probe reports no failure")
	}
	// The cause is errNoProgress, or the client's own error from version 1.22.6 on.
	expect.Error(t, failure.err, topic+"[0] at offset 0: ", "batch")
}

func TestTombstoneOfBytesIsNil(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	for _, value := range [][]byte{[]byte("a"), {}, nil, {}} {
		c.record(&kgo.Record{Topic: topic, Value: value})
	}
	run, err := connectortest.StartSource(Source(topic, codec.Bytes(), c.brokers(), DecodeTombstones(), Until(Latest())), 1, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer run.Close()
	if err := run.Run(c.deadline()); err != nil {
		t.Fatal(err)
	}
	if got := run.Values(); len(got) != 4 || got[1] == nil || got[2] != nil || got[3] == nil {
		t.Errorf("got %#v, want only the third value to be nil", got)
	}
}

func TestSkippedRecordsAreLoggedWithPositionAndCause(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	c.put(topic, 0, "a", "bad", "bad")
	var log strings.Builder
	ctx := health.NewContext(c.deadline(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil))))
	meter := &connectortest.Context{Ctx: ctx}
	run, err := connectortest.StartSource(Source(topic, text{}, c.brokers(), SkipUndecodable(), Until(Latest())), 1, nil, meter)
	if err != nil {
		t.Fatal(err)
	}
	defer run.Close()
	if err := run.Run(ctx); err != nil {
		t.Fatal(err)
	}
	health.DropsOf(ctx, health.Skipped).Add(meter.Counter(connector.SkippedCounter)) // As the engine's Count does.
	if want := `records=2 total=2 first="` + topic + `[0] at offset 1" cause="a bad value"`; !strings.Contains(log.String(), want) {
		t.Errorf("the log is %q, want %q", log.String(), want)
	}
}
