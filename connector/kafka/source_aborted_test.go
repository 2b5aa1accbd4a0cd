//go:build long

package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Two producers abort a transaction each, and then commit one. The response lists the aborted
// transactions as A, B, A, B, as Redpanda's tiered storage would if they span two segments.
func TestAbortedTransactionsListedTwice(t *testing.T) {
	bothFetches(t, func(c *cluster) {
		topic := c.topic(1)
		producers := []*kgo.Client{c.open(topic, 0, "x"), c.open(topic, 0, "y")}
		for _, p := range producers {
			c.abort(p)
		}
		for _, p := range producers {
			c.mustWrite(p.BeginTransaction())
			c.mustWrite(p.ProduceSync(c.deadline(), &kgo.Record{Topic: topic, Value: []byte("a")}).FirstErr())
			c.mustWrite(p.EndTransaction(c.deadline(), kgo.TryCommit))
		}
		src, split := Source(topic, text{}, c.brokers(), Until(Latest())), Split{Topic: topic, TopicID: c.fake.TopicInfo(topic).TopicID}
		req := src.config.scanRequest(1)
		req.Topics = append(req.Topics, scanTopic(split, 0))
		resp, err := req.RequestWith(c.deadline(), c.client.Broker(0))
		c.mustWrite(err)
		p := &resp.Topics[0].Partitions[0]
		p.AbortedTransactions = slices.Repeat(p.AbortedTransactions, 2)
		scanned := *p
		scanned.AbortedTransactions = slices.Clone(p.AbortedTransactions)
		if found, _ := src.config.parseFetch(split, 0, &scanned); len(found.Records) != 2 {
			c.Errorf("a scan finds %d of 2 records", len(found.Records))
		}
		c.fake.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.fake.KeepControl()
			asked := r.(*kmsg.FetchRequest).Topics
			return resp, nil, len(asked) > 0 && asked[0].Partitions[0].FetchOffset == 0
		})
		wantValues(c.T, c.read(src, 1), "a", "a")
	})
}
