//go:build long

package kafka

import (
	"context"
	"fmt"
	"testing"
	"time"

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
