//go:build long

package kafka

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestSinkWaitsLongOnlyForTheFirstMissingTopic(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	existing := c.topic(1)
	var mu sync.Mutex
	lookups := map[string]int{}
	c.fake.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		mu.Lock()
		defer mu.Unlock()
		for _, topic := range req.(*kmsg.MetadataRequest).Topics {
			if topic.Topic == nil {
				continue
			}
			lookups[*topic.Topic]++
			if *topic.Topic == existing && lookups[existing] == 1 { // This broker has yet to learn of it.
				topic.Topic = new("unknown")
				req.(*kmsg.MetadataRequest).Topics = []kmsg.MetadataRequestTopic{topic}
			}
		}
		return nil, nil, false
	})
	route := func(topic string, r *Record) error {
		r.Topic, r.Value = topic, []byte(topic)
		return nil
	}
	ctx := &connectortest.Context{Ctx: c.deadline(), Interval: time.Second}
	w, err := SinkFunc("", route, c.brokers(), SkipUnwritable()).NewWriter(ctx)
	expect.NoError(t, err)
	defer w.Close()
	now := time.Now().UnixMilli()
	for _, topics := range [][]string{{"first", "second"}, {"third", "fourth"}, {existing, "fifth"}} {
		expect.NoError(t, w.Write(topics, []int64{now, now}))
	}
	expect.NoError(t, w.Flush(ctx.Ctx))
	wantValues(t, c.committed(existing), existing)
	mu.Lock()
	defer mu.Unlock()
	if lookups["first"] < 2 || lookups["second"] != 1 || lookups["third"] != 2 || lookups["fourth"] != 1 {
		t.Errorf("the topics were looked up %v times", lookups)
	}
}
