//go:build long

package jetstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
	"github.com/weirstream/weir/internal/testutil/tcpproxy"
)

func manyFilters(n int) (filters []string) {
	for i := range n {
		filters = append(filters, fmt.Sprint("s.", i))
	}
	return filters
}

func TestRealLargeMessagesThroughALeafNode(t *testing.T) {
	t.Parallel()
	hub, leaf := natstest.HubAndLeaf(t)
	f, large := newFixtureOn(t, hub, 1), strings.Repeat("x", 900_000)
	f.url = leaf.URL()
	f.Put("s.a", large)
	source := f.source(Subjects("s.a"))
	snapshot := snapshotAfter(t, source, 1)
	f.Put("s.a", large)
	f.Put("s.other", large)
	run := start(t, source, snapshot)
	awaitCaughtUp(t, run, source)
	wantValues(t, run.Values(), []string{large})

	second, err := f.stream.GetMsg(t.Context(), 2)
	expect.NoError(t, err)
	wantNext(t, f.source(StartAt(Timestamp(second.Time))), nil, large, large)
	if log := leaf.Log(); strings.Contains(strings.ToLower(log), "payload") {
		t.Errorf("the leaf node has refused an answer:\n%s", log)
	}
}

// The name keeps this test out of the default tier, because the backlog needs 20 s at 8 Mbit/s.
func TestSlowLinkCarriesABacklogOnce(t *testing.T) {
	t.Parallel()
	const filters, total = 16, 20_000_000
	for _, size := range []int{10_000, 625_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			for _, subject := range manyFilters(filters) {
				f.Put(subject, slices.Repeat([]string{strings.Repeat("x", size)}, total/filters/size)...)
			}
			proxy := tcpproxy.New(t, f.server.Address)
			proxy.Throttle(1_000_000)
			proxy.Delay(50 * time.Millisecond)
			f.url = proxy.Address
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			expect.NoError(t, start(t, f.source(Subjects(manyFilters(filters)...)), nil).Count(ctx, total/size))
			t.Logf("the link has carried %d bytes for a backlog of %d", proxy.Bytes(), total)
			if proxy.Bytes() > total*5/4 {
				t.Error("the source has fetched messages again")
			}
		})
	}
}

// The test counts requests for each confirmation of a split's end, so that it measures no time.
func TestRealIdleFiltersShareTheirRequests(t *testing.T) {
	t.Parallel()
	const filters, rounds = 16, 4
	f := newFixture(t)
	source := f.source(Subjects(manyFilters(filters)...))
	run := start(t, source, nil)
	requests := func() uint64 {
		info, err := f.AccountInfo(deadline(t))
		expect.NoError(t, err)
		return info.API.Total
	}
	awaitCaughtUp(t, run, source)
	before := requests()
	for range rounds {
		awaitCaughtUp(t, run, source)
	}
	if n := requests() - before; n > filters*rounds/2 {
		t.Errorf("%d confirmations of %d filters have taken %d requests", rounds, filters, n)
	}
}

func TestRealLateAnswerKeepsTheConsumer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	source := f.source()
	run := start(t, source, nil)
	awaitCaughtUp(t, run, source)
	consumers := func() (names []string) {
		for name := range f.stream.ConsumerNames(deadline(t)).Name() {
			names = append(names, name)
		}
		return names
	}
	before, watch := consumers(), run.Reader(0).(*typedReader[string]).watch
	replace := func(describe func(context.Context) (*natsjs.StreamInfo, error)) {
		watch.turn <- struct{}{}
		watch.describe = describe
		<-watch.turn
	}
	original := watch.describe
	replace(func(context.Context) (*natsjs.StreamInfo, error) { return nil, context.DeadlineExceeded })
	stepUntil(t, run, "in doubt", func() bool { return caughtUpAt(run, allSubjects, source).IsZero() })
	replace(original)
	awaitCaughtUp(t, run, source)
	wantValues(t, consumers(), before)
}

// The client's own server stays up, so only the missing heartbeats reveal the loss. That is too slow for the default tier.
func TestSlowLossOfTheConsumersServer(t *testing.T) {
	t.Parallel()
	servers := natstest.Cluster(t)
	f := newFixtureOn(t, servers[0], 3)
	config := f.source().config
	r := newReader(nil, &config)
	defer r.conn.close()
	var c *consumer
	natstest.Await(t, func(ctx context.Context) (err error) {
		c, err = openConsumer(ctx, r, &f.config, &cursor{Filter: allSubjects, Next: 1})
		if err == nil && c.created.Cluster.Leader == servers[0].Name {
			return errors.New("the consumer is on the client's server")
		}
		return err
	})
	c.start(t.Context())
	defer c.close(t.Context())
	f.Put("s.a", "1")
	<-c.arrived
	servers[slices.IndexFunc(servers, func(s *natstest.Server) bool { return s.Name == c.created.Cluster.Leader })].Kill()
	natstest.Await(t, func(context.Context) error {
		if c.usable() {
			return errors.New("the consumer has not noticed the loss of its server")
		}
		return nil
	})
}

func TestRealServerLimitsTheRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "jetstream { limits { max_request_batch: 7 } }")
	f.Put("s.a", numbers(0, 100)...)
	wantNext(t, f.source(), nil, numbers(0, 100)...)
}

// onlyTier is an account whose limits have one tier.
type onlyTier struct {
	natsjs.JetStream
	replicas int
}

func (a onlyTier) CreateConsumer(_ context.Context, _ string, c natsjs.ConsumerConfig) (natsjs.Consumer, error) {
	if c.Replicas != a.replicas {
		return nil, &natsjs.APIError{ErrorCode: codeNoTier}
	}
	return nil, nil
}

func TestConsumerUsesATierOfItsAccount(t *testing.T) {
	for _, tier := range []int{1, 3} {
		_, err := createConsumer(t.Context(), onlyTier{replicas: tier}, &natsjs.StreamConfig{Replicas: 3}, consumerAt(messageQuery{Sequence: 1}))
		expect.NoError(t, err)
	}
}
