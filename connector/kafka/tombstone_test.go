//go:build long

package kafka

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// topicWith creates a topic of one partition with settings of the form KEY=VALUE.
func (c *cluster) topicWith(settings ...string) string {
	c.Helper()
	configs := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	name := c.topic(1) + "-configured"
	if _, err := c.adm.CreateTopic(c.Context(), 1, 1, configs, name); err != nil {
		c.Fatal(err)
	}
	return name
}

// fetch returns the committed records of a topic.
func (c *cluster) fetch(topic string) []Record {
	c.Helper()
	run, err := connectortest.StartSource(SourceFunc(topic, func(r *Record, emit func(Record, int64)) error {
		kept := *r
		kept.Headers = append([]Header(nil), r.Headers...)
		emit(kept, r.Millis())
		return nil
	}, Until(Latest()), c.brokers()), 1, nil, nil)
	if err != nil {
		c.Fatal(err)
	}
	defer run.Close()
	if err := run.Run(c.deadline()); err != nil {
		c.Fatal(err)
	}
	return run.Values()
}

// writeBatches writes each batch with the current time, and flushes after each.
func writeBatches[T any](c *cluster, s *TopicSink[T], ctx *connectortest.Context, batches ...[]T) (err error) {
	if ctx.Ctx == nil {
		ctx.Ctx = c.deadline()
	}
	w, err := s.NewWriter(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	for _, batch := range batches {
		times := make([]int64, len(batch))
		for i := range times {
			times[i] = now()
		}
		if err := w.Write(batch, times); err != nil {
			return err
		}
		if err := w.Flush(ctx.Ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) mustWrite(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// values returns the committed values of a topic, and "<nil>" for a tombstone.
func (c *cluster) values(topic string) (values []string) {
	for _, r := range c.fetch(topic) {
		if r.Value == nil {
			r.Value = []byte("<nil>")
		}
		values = append(values, string(r.Value))
	}
	return values
}

func TestEmptyValueIsNotATombstone(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		texts, raw := c.topic(1), c.topic(1)
		c.mustWrite(writeBatches(c, Sink(texts, codec.String(), c.brokers()), &connectortest.Context{}, []string{""}, []string{"", "a", ""}))
		wantValues(t, c.values(texts), "", "", "a", "")
		c.mustWrite(writeBatches(c, Sink(raw, codec.Bytes(), c.brokers()), &connectortest.Context{},
			[][]byte{{}, nil}, [][]byte{nil, []byte("a"), {}, nil, []byte("b")}))
		wantValues(t, c.values(raw), "", "<nil>", "<nil>", "a", "", "<nil>", "b")
	})
}

func TestNilThatTheCodecEncodesIsNotATombstone(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	c.mustWrite(writeBatches(c, Sink(topic, codec.JSON[[]byte](), c.brokers()), &connectortest.Context{}, [][]byte{nil}))
	wantValues(t, c.values(topic), "null")
}

func TestTombstoneIf(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith("cleanup.policy=compact")
	deleted := func(v string) bool { return v == "bad" } // The codec would refuse it.
	sink := KeyedSink(topic, StringKey(func(v string) string { return v }), text{}, c.brokers())
	c.mustWrite(writeBatches(c, sink.TombstoneIf(deleted), &connectortest.Context{}, []string{"a", "bad", "b"}))
	wantValues(t, c.values(topic), "a", "<nil>", "b")
	if key := string(c.fetch(topic)[1].Key); key != "bad" {
		t.Errorf("the tombstone has the key %q", key)
	}
	expect.Error(t, writeBatches(c, sink, &connectortest.Context{}, []string{"bad"}), "cannot be encoded")

	_, err := Sink(topic, text{}, c.brokers()).TombstoneIf(deleted).NewWriter(&connectortest.Context{})
	expect.Error(t, err, "kafka.KeyedSink")
	wantFatal(t, err, true)
}
