//go:build long

package kafka

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/twophase"
)

func TestCheckpointsReuseConnections(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		var dialed atomic.Int64
		j := newJob(c, Client(kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
			dialed.Add(1)
			return new(net.Dialer).DialContext(ctx, network, host)
		})))
		w := watch(c)
		j.start(1, nil)
		const warmUp, checkpoints = 6, 30
		var before int64
		last := map[string]Transaction{}
		for i := range warmUp + checkpoints {
			if i == warmUp {
				before = dialed.Load()
			}
			j.write(2)
			txn := j.decode(j.full())[0].Txn
			// The epochs must be the same as with a new client, because outcome depends on them.
			if old, ok := last[txn.ID]; ok && (txn.ProducerID != old.ProducerID || txn.Epoch != old.Epoch+1+txn.EndTxn-endTxnV1) {
				t.Fatalf("%v follows %v", txn, old)
			}
			last[txn.ID] = txn
		}
		// A client may still open its second connection for metadata.
		if n := dialed.Load() - before; n > 6 {
			t.Errorf("%d checkpoints opened %d connections", checkpoints, n)
		}
		if n := len(w.ended()); c.fake != nil && n != warmUp+checkpoints {
			t.Errorf("%d EndTxn requests, want one for each checkpoint", n)
		}
		j.wantExact(j.counts)
	})
}

func TestIdleClientThatHasFailedIsReplaced(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t))
	j.start(1, nil)
	for range 8 {
		j.write(1)
		j.full()
		for _, idle := range j.parts[0].idle {
			idle.produced.refused(kerr.SaslAuthenticationFailed)
		}
	}
	j.wantExact([]int{8})
}

func TestIdleClientsAreBounded(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t))
	j.start(1, nil)
	for range maxIdleProducers + 2 {
		j.write(1)
		j.checkpoint() // Without commits, each transaction needs another id.
	}
	if n := len(j.parts[0].idle); n != maxIdleProducers {
		t.Errorf("%d idle clients", n)
	}
	j.full()
	j.wantExact(j.counts)
}

func TestOpenTransactionOfAnEarlierReleaseIsSwept(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c, ExactlyOnce(twophase.Escape("weir.test")))
		j.start(1, nil)
		j.write(2)
		s := j.checkpoint()
		j.write(1)
		j.flush()
		j.crash()
		j.opts = append(j.opts, ExactlyOnce("weir.test"))
		j.start(1, s)
		j.write(1)
		j.full()
		j.wantExact([]int{3})
	})
}

// loginCluster returns a cluster with SASL, the option that logs in, and the number of
// next logins to refuse.
func loginCluster(t *testing.T) (*cluster, ClientOption, *atomic.Int64) {
	login := kgo.SASL(plain.Auth{User: "weir", Pass: "secret"}.AsMechanism())
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "weir", "secret"), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	var refuse atomic.Int64
	fake.ControlKey(int16(kmsg.SASLAuthenticate), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		if refuse.Load() == 0 {
			return nil, nil, false
		}
		refuse.Add(-1)
		resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
		return resp, nil, true
	})
	return &cluster{T: t, fake: fake, servers: fake.ListenAddrs()}, Client(login), &refuse
}

func TestTwoRefusedLoginsFailNoStep(t *testing.T) {
	parallel(t)
	c, login, refuse := loginCluster(t)
	sink := Sink("t", text{}, ExactlyOnce("p"), c.brokers(), login)
	ctx := &connectortest.Context{Ctx: c.deadline(), LineageID: "l", Interval: time.Second}
	// step runs something that opens a connection.
	step := func(name string, do func() error) {
		t.Helper()
		refuse.Store(refusedInARow - 1)
		if err := do(); err != nil || refuse.Load() != 0 {
			t.Fatalf("%s: %v, with %d refusals left", name, err, refuse.Load())
		}
	}
	withCommitter := func(do func(*coordinator) error) func() error {
		return func() error {
			coordinator, _ := newCoordinator(ctx, &sink.config)
			defer coordinator.Close()
			return do(coordinator)
		}
	}
	step("sweep", withCommitter(func(c *coordinator) error {
		_, err := c.Open(ctx.Ctx, []string{"l"})
		return err
	}))
	var p *participant[string]
	step("start", func() (err error) {
		p, err = newParticipant(ctx, &sink.config, sink.encode())
		return err
	})
	defer p.Close()
	txn, _ := p.Begin(ctx.Ctx, twophase.Name{Lineage: "l", Operator: "out"})
	step("begin", func() error { return p.open(txn.ID) })
	c.mustWrite(p.Write(txn, []string{"a"}, []int64{now()}))
	txn, _, err := p.PreCommit(ctx.Ctx, txn)
	c.mustWrite(err)
	step("inspect", withCommitter(func(c *coordinator) error { return c.Inspect(ctx.Ctx, txn) }))
	step("commit", withCommitter(func(c *coordinator) error { return c.Commit(ctx.Ctx, txn) }))
	wantValues(t, c.read(Source("t", text{}, Until(Latest()), c.brokers(), login), 1), "a")
}

// The client library fails buffered records if a login for a metadata request is refused.
func TestRecordThatFailsByOneRefusedLoginIsNotFatal(t *testing.T) {
	parallel(t)
	c, login, _ := loginCluster(t)
	w := c.writer(Sink("t", text{}, c.brokers(), login), &connectortest.Context{})
	w.(*writer[string]).produced.done(&kgo.Record{Topic: "t"}, fmt.Errorf("metadata: %w", kerr.SaslAuthenticationFailed))
	wantFatal(t, w.Flush(c.deadline()), false)
}
