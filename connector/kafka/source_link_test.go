//go:build long

package kafka

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/testutil/tcpproxy"
)

// link returns a proxy for the only broker, and the option that connects through it.
func (c *cluster) link() (*tcpproxy.Proxy, kgo.Opt) {
	proxy := tcpproxy.New(c, c.servers[0])
	return proxy, kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, proxy.Address)
	})
}

// The budget allows responses that the link cannot carry within the timeout.
func TestBacklogOnALimitedLink(t *testing.T) {
	const partitions, size, wanted = 12, 10_000, 200
	bothFetches(t, func(c *cluster) {
		topic := c.topic(partitions)
		c.fill(topic, partitions, 100, make([]byte, size), 32<<10, kgo.NoCompression())
		proxy, dialer := c.link()
		proxy.Throttle(1_000_000)
		l := newLimitedWith(c, 512<<20, Client(dialer, kgo.RequestTimeoutOverhead(shortTimeout)), topic)
		for l.total < wanted {
			l.step()
			if n := proxy.Bytes(); n > 5*wanted*size {
				c.Fatalf("%d bytes on the link have yielded %d records", n, l.total)
			}
		}
	}, kfake.ClusterID("other"))
}

// Each of many subtasks on one link has such a rate.
func TestABatchThatTakesLongerThanTheTimeout(t *testing.T) {
	const records, size = 30, 10_000
	parallel(t)
	c := newCluster(t)
	c.byClient = false
	topic := c.topic(1)
	c.fill(topic, 1, records, make([]byte, size), 1<<20, kgo.NoCompression())
	proxy, dialer := c.link()
	proxy.Throttle(records * size / 5)
	l := newLimitedWith(c, 512<<20, Client(dialer, kgo.RequestTimeoutOverhead(shortTimeout)), topic)
	for l.total < records {
		l.step()
	}
}

// directOnFakeAndReal runs a test whose sources fetch directly.
func directOnFakeAndReal(t *testing.T, test func(*cluster)) {
	parallel(t)
	for name, open := range map[string]func(*testing.T) *cluster{"fake": func(t *testing.T) *cluster { return newCluster(t) }, "real": realCluster} {
		t.Run(name, func(t *testing.T) {
			c := open(t)
			c.byClient = false
			test(c)
		})
	}
}

func TestQuietPartitionsCostLittle(t *testing.T) {
	const partitions = 100
	directOnFakeAndReal(t, func(c *cluster) {
		topic := c.topic(partitions)
		proxy, dialer := c.link()
		l := newLimitedWith(c, 128<<20, Client(dialer), topic)
		l.probe.stop = func() {} // The test runs the rounds.
		// Any request that lists all partitions exceeds the bound.
		c.eventually(func() bool {
			before := proxy.Bytes()
			c.put(topic, 0, "a")
			l.step()
			return l.probe.round(c.deadline()) == nil && proxy.Bytes()-before < 10*partitions
		})
		if l.CaughtUp(Split{Topic: topic, Partition: 1}).IsZero() {
			c.Error("an empty partition is not confirmed")
		}
	})
}

// pollUntil fetches until done returns true. No record may arrive.
func (l *limited) pollUntil(done func() bool) {
	l.Helper()
	l.mustWrite(l.poller.start(l.deadline()))
	l.eventually(func() bool {
		l.poll(l.deadline())
		return done()
	})
}

func TestSessionOfAQuietSourceShowsAnOpenTransaction(t *testing.T) {
	directOnFakeAndReal(t, func(c *cluster) {
		topic := c.topic(1)
		l := newLimitedWith(c, 1<<20, Client(kgo.FetchMaxWait(20*time.Millisecond)), topic)
		var producer *kgo.Client
		l.pollUntil(func() bool {
			end := l.direct.LastEnd(topic, 0)
			if producer == nil && !end.At.IsZero() {
				producer = c.open(topic, 0, "a")
			}
			return end.HighWatermark == 1 && end.Readable == 0
		})
		c.mustWrite(producer.EndTransaction(c.deadline(), kgo.TryCommit))
		l.readUpTo(1)
	})
}

func TestSessionFollowsPausesAndEvictions(t *testing.T) {
	directOnFakeAndReal(t, func(c *cluster) {
		topic := c.topic(2)
		c.put(topic, 1, "a")
		l := newLimited(c, 1<<20, topic)
		l.readUpTo(1)
		trickle := func() {
			for range 4 {
				c.put(topic, 0, "a")
				l.readUpTo(l.total + 1)
			}
		}
		trickle()
		paused := []string{splitID(partition{topic, 1})}
		l.PauseSplits(paused, nil)
		c.put(topic, 1, "b")
		trickle()
		l.PauseSplits(nil, paused)
		l.readUpTo(l.total + 1)
		if c.fake != nil {
			evicted := fault(c.fake, kmsg.Fetch, 1, func(req kmsg.Request) kmsg.Response {
				resp := req.ResponseKind().(*kmsg.FetchResponse)
				if req.(*kmsg.FetchRequest).SessionEpoch > 0 {
					resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
				}
				return resp
			})
			trickle()
			if evicted.Load() != 1 {
				c.Error("no session was evicted")
			}
		}
		if l.schedule.period != 0 {
			c.Error("direct fetches have failed")
		}
	})
}

func TestReaderClosesItsSession(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	c.byClient = false
	var used atomic.Int32
	var closed atomic.Bool
	topic := c.topic(1)
	l := newLimited(c, 1<<20, topic)
	l.pollUntil(func() bool { return !l.direct.LastEnd(topic, 0).At.IsZero() })
	c.fake.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		switch r := req.(*kmsg.FetchRequest); {
		case r.SessionEpoch > 0:
			used.Store(r.SessionID)
		case r.SessionEpoch == -1 && r.SessionID != 0 && r.SessionID == used.Load():
			closed.Store(true)
		}
		return nil, nil, false
	})
	l.pollUntil(func() bool { return used.Load() != 0 })
	c.mustWrite(l.poller.Close())
	c.eventually(closed.Load)
}
