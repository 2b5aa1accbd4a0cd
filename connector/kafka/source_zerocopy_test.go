package kafka

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
)

// TestValuesOutliveTheirBatch checks that values of zero-copy codecs stay valid while later batches
// are read, because those batches are decompressed into different memory.
func TestValuesOutliveTheirBatch(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.servers...), kgo.ProducerBatchCompression(kgo.SnappyCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var want []string
	for _, letter := range "abc" { // a batch each
		value := bytes.Repeat([]byte(string(letter)), 1000)
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}, &kgo.Record{Topic: topic, Value: value[:10]}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		want = append(want, string(value), string(value[:10]))
	}
	wantValues(t, readAll(c, Source(topic, codec.String(), Until(Latest()), c.brokers())), want...)
	var texts []string
	for _, v := range readAll(c, Source(topic, codec.Bytes(), Until(Latest()), c.brokers())) {
		texts = append(texts, string(v))
	}
	wantValues(t, texts, want...)
}

func readAll[T any](c *cluster, s *TopicSource[T]) []T {
	c.Helper()
	run, err := connectortest.StartSource(s, 1, nil, nil)
	if err != nil {
		c.Fatal(err)
	}
	defer run.Close()
	if err := run.Run(c.deadline()); err != nil {
		c.Fatal(err)
	}
	return run.Values()
}
