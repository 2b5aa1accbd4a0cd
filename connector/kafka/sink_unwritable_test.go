//go:build long

package kafka

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func header(r Record, key string) string {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value)
		}
	}
	return ""
}

// unwritable maps the elements that spoil makes unwritable to a part of the cause.
var unwritable = map[string]string{
	"large":     "10000 bytes (the topic's max.message.bytes)",
	"keyless":   "cleanup.policy=compact",
	"partition": "partition 7, but the topic has partitions 0 to 0",
	"topicless": "the record has no topic",
	"broken":    "cannot be encoded: no such field",
}

func spoil(v string, r *Record) error {
	r.Key, r.Value = []byte(v), []byte(v)
	switch v {
	case "large":
		r.Value = make([]byte, 20000)
	case "keyless":
		r.Key = nil
	case "partition":
		r.Partition = 7
	case "topicless":
		r.Topic = ""
	case "broken":
		r.Value = nil
		return errors.New("no such field")
	case "unwanted":
		return ErrSkip
	}
	return nil
}

func (c *cluster) strictTopic() string {
	return c.topicWith("max.message.bytes=10000", "cleanup.policy=compact")
}

func TestUnwritableRecordIsFatal(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		topic := c.strictTopic()
		for v, cause := range unwritable {
			err := writeBatches(c, SinkFunc(topic, spoil, c.brokers()), &connectortest.Context{}, []string{v})
			expect.Error(t, err, cause, "event time 2", "kafka.SkipUnwritable")
			wantFatal(t, err, true)
		}
	})
}

func TestSkippedRecordsAreReported(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	cases := map[string]string{"unwanted": ErrSkip.Error()}
	for v, cause := range unwritable {
		cases[v] = cause
	}
	for v, cause := range cases {
		topic := c.strictTopic()
		ctx, log := loggingContext()
		ctx.Ctx = health.NewContext(c.deadline(), health.NewMonitor(ctx.Log)) //nolint:fatcontext // It does not derive from the previous context.
		c.mustWrite(writeBatches(c, SinkFunc(topic, spoil, SkipUnwritable(), c.brokers()), ctx, []string{"a", v, v, "b"}))
		wantValues(t, c.values(topic), "a", "b")
		// The engine passes the counter on to the monitor, which then logs the example.
		health.DropsOf(ctx.Ctx, health.Skipped).Add(ctx.Counter(connector.SkippedCounter))
		expect.Error(t, errors.New(log.String()), "records=2", "key", "event time 2", cause)
	}
}

func TestFailureOfTheCodecItselfIsNotSkipped(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	for cause, fatal := range map[error]bool{errAway: false, connector.Fatal(errors.New("the registry refuses the schema")): true} {
		ctx := &connectortest.Context{}
		sink := SinkFunc(c.topic(1), func(string, *Record) error { return cause }, SkipUnwritable(), c.brokers())
		err := writeBatches(c, sink, ctx, []string{"a"})
		wantFatal(t, err, fatal)
		if n := ctx.Counter(connector.SkippedCounter); !errors.Is(err, cause) || n != 0 {
			t.Errorf("got %v and %d skipped records", err, n)
		}
	}
}

func TestDeadLetters(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		topic, dead := c.strictTopic(), c.topic(1)
		ctx := &connectortest.Context{}
		sink := SinkFunc(topic, spoil, DeadLetterTopic(dead), c.brokers())
		c.mustWrite(writeBatches(c, sink, ctx, []string{"a", "large", "unwanted", "keyless", "partition", "broken", "b"}))
		wantValues(t, c.values(topic), "a", "b")
		wantValues(t, c.values(dead), string(make([]byte, 20000)), "keyless", "partition", "broken")
		for i, r := range c.fetch(dead) {
			cause := unwritable[[]string{"large", "keyless", "partition", "broken"}[i]]
			if !strings.Contains(header(r, HeaderError), cause) || header(r, HeaderTopic) != topic || header(r, HeaderEventTime) == "" || len(r.Headers) != 3 {
				t.Errorf("dead letter %d has the headers %s", i, r.Headers)
			}
		}
		if letters, skipped := ctx.Counter("recordsDeadLettered"), ctx.Counter(connector.SkippedCounter); letters != 4 || skipped != 5 {
			t.Errorf("%d dead letters and %d skipped records, want 4 and 5", letters, skipped)
		}
	})
}

func TestDeadLettersOfATypedSink(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic, dead := c.topicWith("max.message.bytes=10000"), c.topicWith("max.message.bytes=5000")
	large := "x" + noise(20000)
	c.mustWrite(writeBatches(c, Sink(topic, text{}, DeadLetterTopic(dead), c.brokers()), &connectortest.Context{}, []string{"a", "bad value", large, "b"}))
	wantValues(t, c.values(topic), "a", "b")
	got := c.fetch(dead)
	if len(got) != 2 || string(got[0].Value) != "bad value" {
		t.Fatalf("got %d dead letters", len(got))
	}
	if cut := got[1]; len(cut.Value) < 4000 || !strings.HasPrefix(large, string(cut.Value)) || header(cut, HeaderTruncated) != strconv.Itoa(len(large)) {
		t.Errorf("the large dead letter has %d bytes and the headers %s", len(cut.Value), cut.Headers)
	}
}

func TestDeadLetterWithLargeKeyAndHeadersFits(t *testing.T) {
	parallel(t)
	to := &target{name: "dead", partitions: 1, limits: limits{maxBytes: 2000}}
	r := &kgo.Record{Key: make([]byte, 3000), Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "h", Value: make([]byte, 3000)}}}
	letter := deadLetter(r, errors.New(strings.Repeat("e", 3000)), to)
	if err := to.check(&letter); err != nil || string(letter.Value) != "v" || len(letter.Key) != maxHeaderText {
		t.Errorf("value %q, key of %d bytes: %v", letter.Value, len(letter.Key), err)
	}
}

func TestDeadLettersAreWrittenExactlyOnce(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		dead := c.topic(1)
		j := newJob(c, DeadLetterTopic(dead))
		j.encoder = func(v string, r *Record) error {
			r.Value = []byte(v)
			if v == "0:1" || v == "0:3" {
				return errors.New("no such field")
			}
			return nil
		}
		j.start(1, nil)
		j.write(2)
		s := j.checkpoint() // It is complete, but not committed.
		j.write(2)
		j.flush()
		wantValues(t, c.values(dead))
		j.crash()
		j.start(1, s)
		j.write(3)
		j.full()
		j.awaitMarkers()
		for ctx := c.deadline(); c.blocked(dead) && backoff.Sleep(ctx, minPause); {
		}
		wantValues(t, c.values(j.topic), "0:0", "0:2", "0:4")
		wantValues(t, c.values(dead), "0:1", "0:3")
	})
}

func TestUnusableDeadLetterTopic(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	for dead, want := range map[string]string{
		"": "differs from the sink's topic", topic: "differs from the sink's topic", "nowhere": "no topic nowhere", c.strictTopic(): "use cleanup.policy=delete",
	} {
		_, err := Sink(topic, text{}, DeadLetterTopic(dead), StartTimeout(shortTimeout), c.brokers()).NewWriter(&connectortest.Context{Ctx: t.Context()})
		expect.Error(t, err, want)
		wantFatal(t, err, true)
	}
}

func toTopic(v string, r *Record) error {
	r.Topic, r.Value = v, []byte(v)
	return nil
}

func TestRecordsForAMissingTopicAreWrittenOnceItExists(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	ctx := &connectortest.Context{}
	w := c.writer(SinkFunc("", toTopic, SkipUnwritable(), StartTimeout(shortTimeout), c.brokers()), ctx)
	write := func() (skipped int64) {
		c.mustWrite(w.Write([]string{"later"}, []int64{now()}))
		return ctx.Counter(connector.SkippedCounter)
	}
	skipped := write()
	if skipped != 1 {
		t.Fatalf("%d records were skipped", skipped)
	}
	c.create("later", 1)
	// The client caches metadata for a moment.
	for deadline := c.deadline(); write() > skipped && backoff.Sleep(deadline, minPause); {
		skipped++
	}
	c.mustWrite(w.Flush(c.deadline()))
	wantValues(t, c.values("later"), "later")
}

func TestAutomaticCreationOfTopics(t *testing.T) {
	parallel(t)
	c := newCluster(t, kfake.AllowAutoTopicCreation())
	sink := SinkFunc("", toTopic, c.brokers(), Client(kgo.AllowAutoTopicCreation()))
	c.mustWrite(writeBatches(c, sink, &connectortest.Context{}, []string{"new"}))
	wantValues(t, c.values("new"), "new")
}
