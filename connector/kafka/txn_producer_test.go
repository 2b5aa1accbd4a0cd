//go:build long

package kafka

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/twophase"
)

// countedConn counts itself as open until it is closed.
type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// Each transactional id is used many times.
func TestExactlyOnceKeepsCommitting(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		var dialed, open atomic.Int64
		j := newJob(c, Client(kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, host)
			if err != nil {
				return nil, err
			}
			dialed.Add(1)
			open.Add(1)
			return countedConn{conn, sync.OnceFunc(func() { open.Add(-1) })}, nil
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
			// The function outcome depends on these epochs.
			if old, ok := last[txn.ID]; ok && (txn.ProducerID != old.ProducerID || txn.Epoch != old.Epoch+1+txn.EndTxn-endTxnV1) {
				t.Fatalf("%v follows %v", txn, old)
			}
			last[txn.ID] = txn
		}
		n := dialed.Load() - before
		t.Logf("%d checkpoints opened %d connections", checkpoints, n)
		if n > 4*checkpoints || open.Load() > 10 || len(last) > 3 {
			t.Errorf("%d checkpoints used %d ids and opened %d connections; %d are still open", checkpoints, len(last), n, open.Load())
		}
		if n := len(w.ended()); c.fake != nil && n != warmUp+checkpoints {
			t.Errorf("%d EndTxn requests, want one for each checkpoint", n)
		}
		j.wantExact(j.counts)
	})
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
	sink := Sink("t", text{}, TwoPhase("p"), c.brokers(), login)
	ctx := &connectortest.Context{Ctx: c.deadline(), LineageID: "l", Interval: time.Second}
	// step runs something that opens a connection.
	step := func(name string, do func() error) {
		t.Helper()
		refuse.Store(client.RefusedInARow - 1)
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
	var p *participant
	step("start", func() (err error) {
		p, err = newParticipant(ctx, &sink.config, newEncoder(ctx.Ctx, sink))
		return err
	})
	defer p.Close()
	txn, _ := p.Begin(ctx.Ctx, twophase.Name{Lineage: "l", Operator: "out"})
	step("begin", func() error { return cmp.Or(p.open(txn.ID), p.Flush(ctx.Ctx, txn)) })
	c.mustWrite(p.Write(txn, eraseValues([]string{"a"}), []int64{now()}))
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
	w.(*typedWriter[string]).core.(*writer).produced.done(&kgo.Record{Topic: "t"}, fmt.Errorf("metadata: %w", kerr.SaslAuthenticationFailed))
	wantFatal(t, w.Flush(c.deadline()), false)
}

func TestAcceptedLoginStartsTheGracePeriod(t *testing.T) {
	parallel(t)
	c, login, _ := loginCluster(t)
	sink := Sink("t", text{}, c.brokers(), login)
	c.writer(sink, &connectortest.Context{})
	if sink.config.RefusalGrace() == 0 {
		t.Error("the next attempt would not wait for a restarting broker")
	}
}
