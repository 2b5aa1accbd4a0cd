//go:build long

package kafka

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func TestSyncWaitsForEverythingCommitted(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic, view := c.topic(3), table.NewView[string, string]()
	job, err := runner.Start(t.Context(), "sync", func(j *stream.Job) {
		values := stream.From(j, "in", Source(topic, text{}, c.brokers(), DiscoverEvery(200*time.Millisecond)))
		table.Serve(table.Latest(stream.KeyBy(values, func(v string) string { return v }), "latest"), "view", view)
	}, runner.WithParallelism(4))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { <-job.Done() })
	wantSynced := func(key string, want bool) {
		t.Helper()
		if err := view.Sync(c.deadline()); err != nil {
			t.Fatal(err)
		}
		if _, found, err := view.Get(t.Context(), key); err != nil || found != want {
			t.Fatalf("%s: got %t, %v; want %t", key, found, err, want)
		}
	}
	wantSynced("none", false)
	for i := range int32(30) {
		c.put(topic, i%3, fmt.Sprint(i))
		wantSynced(fmt.Sprint(i), true)
	}

	open := c.open(topic, 0, "aborted")
	c.put(topic, 0, "behind")
	brief, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	expect.ErrorIs(t, view.Sync(brief), context.DeadlineExceeded)
	c.abort(open)
	wantSynced("behind", true)
	wantSynced("aborted", false)

	c.addPartition(topic)
	c.put(topic, 3, "undiscovered")
	wantSynced("undiscovered", true)
}

// newTail returns a tail whose client caches metadata for longer than the test runs.
func newTail(c *cluster, topic string, opts ...SourceOption) tail {
	c.Helper()
	config := &Source(topic, text{}, append(opts, c.brokers())...).config
	cl, err := config.Open(kgo.MetadataMinAge(time.Hour), kgo.MetadataMaxAge(time.Hour))
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(cl.Close)
	return tail{&reader{probe: newProbe(config, consumer{Client: cl}, nil)}}
}

func TestEndIncludesPartitionsThatWereJustCreated(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	c.create("in-a", 1)
	c.put("in-a", 0, "a")
	named, matching := newTail(c, "in-a"), newTail(c, "in-a", Pattern("in-.*"))
	wantEnds := func(of tail, want map[partition]int64) {
		t.Helper()
		end, err := of.End(c.deadline())
		if err != nil {
			t.Fatal(err)
		}
		if got := end.(*unreachedEnds).offsets; !maps.Equal(got, want) {
			t.Errorf("the ends are %v, want %v", got, want)
		}
	}
	want := map[partition]int64{{"in-a", 0}: 1}
	wantEnds(named, want)
	wantEnds(matching, want)

	c.addPartition("in-a")
	c.put("in-a", 1, "b")
	for _, topic := range []string{"in-b", "other"} {
		c.create(topic, 1)
		c.put(topic, 0, "c")
	}
	want[partition{"in-a", 1}] = 1
	wantEnds(named, want)
	want[partition{"in-b", 0}] = 1
	wantEnds(matching, want)
}

func TestEndFailsIfAMatchingTopicIsUnavailable(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	c.fake.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: new("in-a"), ErrorCode: kerr.LeaderNotAvailable.Code}}
		return resp, nil, true
	})
	_, err := newTail(c, "", Pattern("in-.*")).End(c.deadline())
	expect.ErrorIs(t, err, kerr.LeaderNotAvailable)
}
