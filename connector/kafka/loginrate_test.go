//go:build long

package kafka

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// The broker answers as Amazon MSK does above its limit: to the first logins, and then to every third one.
func TestLimitedLoginsAreRetried(t *testing.T) {
	parallel(t)
	fake, err := kfake.NewCluster(v1(), kfake.NumBrokers(1), kfake.SeedTopics(2, "t"),
		kfake.EnableSASL(), kfake.Superuser("PLAIN", "user", "secret"))
	expect.NoError(t, err)
	defer fake.Close()
	var logins atomic.Int64
	fake.ControlKey(int16(kmsg.SASLAuthenticate), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		if n := logins.Add(1); n > 4 && n%3 != 0 {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
		resp.ErrorMessage = new("[446c81dc-9ab3-4d4b-b174-4ecd9baa406c]: Too many connects")
		return resp, nil, true
	})
	brokers := Brokers(fake.ListenAddrs()...)
	login := Client(kgo.SASL(plain.Auth{User: "user", Pass: "secret"}.AsMechanism()))
	options := local.Options{
		Parallelism: 2,
		Restart:     checkpoint.None{},
		Checkpoint:  checkpoint.Options{Dir: "memory:", Interval: time.Minute},
	}
	jobtest.Run(t, options, func(j *stream.Job) {
		stream.To(stream.FromSlice(j, "in", numbers(0, 10)), "out", Sink("t", text{}, brokers, login, ExactlyOnce("p")))
	})
	out := collect.New[string]()
	jobtest.Run(t, options, func(j *stream.Job) {
		stream.To(stream.From(j, "in", Source("t", text{}, brokers, login, Until(Latest()))), "out", out)
	})
	if out.Len() != 10 {
		t.Errorf("got %v, want 10 records", out.Values())
	}
}

// connectionTypes counts the connections that are, and are not, those of the dialer.
type connectionTypes struct{ plain, wrapped atomic.Int64 }

func (c *connectionTypes) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, _ error) {
	if _, ok := conn.(*net.TCPConn); ok {
		c.plain.Add(1)
	} else if conn != nil {
		c.wrapped.Add(1)
	}
}

func TestHooksOfAClientWithALoginSeeUnchangedConnections(t *testing.T) {
	parallel(t)
	fake, err := kfake.NewCluster(v1(), kfake.NumBrokers(1), kfake.SeedTopics(1, "t"),
		kfake.EnableSASL(), kfake.Superuser("PLAIN", "user", "secret"))
	expect.NoError(t, err)
	defer fake.Close()
	var seen connectionTypes
	options := Client(kgo.SASL(plain.Auth{User: "user", Pass: "secret"}.AsMechanism()), kgo.WithHooks(&seen))
	jobtest.Run(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
		stream.To(stream.FromSlice(j, "in", numbers(0, 1)), "out", Sink("t", text{}, Brokers(fake.ListenAddrs()...), options))
	})
	if seen.plain.Load() == 0 || seen.wrapped.Load() > 0 {
		t.Errorf("the hook saw %d plain and %d wrapped connections", seen.plain.Load(), seen.wrapped.Load())
	}
}
