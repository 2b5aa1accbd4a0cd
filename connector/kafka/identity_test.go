//go:build long

package kafka

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/kafka/internal/client"
)

// stranger returns another cluster with the job's topics. It fails the test if a client sends it anything but the
// requests by which a connection learns the cluster's id.
func (j *fanOutJob) stranger(opts ...kfake.Opt) *cluster {
	topics := kfake.SeedTopics(2, append(j.outputs, j.in)...)
	other := newCluster(j.T, append(opts, kfake.ClusterID("other"), topics)...)
	other.fake.Control(func(r kmsg.Request) (kmsg.Response, error, bool) {
		metadata, _ := r.(*kmsg.MetadataRequest)
		asksForID := metadata != nil && metadata.Topics != nil && len(metadata.Topics) == 0
		if key := kmsg.Key(r.Key()); key != kmsg.ApiVersions && !asksForID {
			j.Errorf("the other cluster has got the request %s", key.Name())
		}
		return nil, nil, false
	})
	return other
}

// loseFirstTo moves the cluster to a new broker, and lets the address of the first lead to another server.
func (j *fanOutJob) loseFirstTo(server *cluster) {
	j.reroute(server.servers[0], j.servers[0])
	j.reroute(j.add(), balancer)
	j.mustWrite(j.fake.RemoveNode(0))
}

func TestJobDoesNotStrayToAnotherCluster(t *testing.T) {
	t.Parallel()
	t.Run("brokers ignore the expected cluster", func(t *testing.T) {
		t.Parallel()
		j := startFanOutJob(newCluster(t), balancer)
		j.loseFirstTo(j.stranger(v1()))
		j.wantPace()
	})
	t.Run("brokers refuse a client that expects another cluster", func(t *testing.T) {
		t.Parallel()
		j := startFanOutJob(newCluster(t), balancer)
		j.loseFirstTo(j.stranger())
		j.wantPace()
	})
	t.Run("the address is one of the configured servers", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, kfake.NumBrokers(2))
		j := startFanOutJob(c, c.servers...)
		j.reroute(j.stranger(v1()).servers[0], c.servers[0])
		j.mustWrite(j.fake.RemoveNode(0))
		j.wantPace()
	})
}

// redirector returns a proxy that answers each request for metadata with REBOOTSTRAP_REQUIRED, as in KIP-1102.
// It fails the test if it gets a record or a commit.
func redirector(t *testing.T) *cluster {
	proxy := newCluster(t)
	proxy.fake.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		proxy.fake.KeepControl()
		answer := r.ResponseKind().(*kmsg.MetadataResponse)
		answer.ErrorCode = kerr.RebootstrapRequired.Code
		return answer, nil, true
	})
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.EndTxn} {
		proxy.fake.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
			t.Errorf("the proxy has got the request %s", key.Name())
			return nil, nil, false
		})
	}
	return proxy
}

func TestRebootstrapCausesNoRestart(t *testing.T) {
	t.Parallel()
	j := startFanOutJob(newCluster(t), balancer)
	j.loseFirstTo(redirector(t))
	j.wantPace()
}

// attempt opens the clients of one source or sink, whose only configured server is the balancer.
type attempt struct {
	*cluster
	*switchboard
	config client.Config

	logMu sync.Mutex
	log   strings.Builder
}

func beginAttempt(c *cluster, opts ...kgo.Opt) *attempt {
	a := &attempt{cluster: c, switchboard: newSwitchboard(c), config: client.NewConfig()}
	a.config.Servers = []string{balancer}
	a.config.Opts = append(opts, kgo.Dialer(a.dial), kgo.RetryBackoffFn(func(int) time.Duration { return minPause }))
	a.config.BeginAttempt(slog.New(slog.NewTextHandler(a, nil)))
	return a
}

func (a *attempt) Write(line []byte) (int, error) {
	a.logMu.Lock()
	defer a.logMu.Unlock()
	return a.log.Write(line)
}

func (a *attempt) wantWarnings(part string, want int) {
	a.Helper()
	a.logMu.Lock()
	defer a.logMu.Unlock()
	if got := strings.Count(a.log.String(), part); got != want {
		a.Errorf("the log has %q %d times, want %d:\n%s", part, got, want, &a.log)
	}
}

// reach returns the id of the cluster at which a new client arrives. The client also asks the first broker, so that
// the attempt remembers its address.
func (a *attempt) reach() string {
	a.Helper()
	cl, err := a.config.Open()
	a.mustWrite(err)
	defer cl.Close()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(a.deadline(), cl)
	a.mustWrite(err)
	_, err = kmsg.NewPtrMetadataRequest().RequestWith(a.deadline(), cl.Broker(int(metadata.Brokers[0].NodeID)))
	a.mustWrite(err)
	if metadata.ClusterID == nil {
		return ""
	}
	return *metadata.ClusterID
}

func (a *attempt) wantToReach(id string) {
	a.Helper()
	if got := a.reach(); got != id {
		a.Errorf("a new client has reached the cluster %q, want %q", got, id)
	}
}

const (
	forgets   = "so the job no longer uses it"
	continues = "the job continues with it"
)

func TestAddressOfAnotherClusterIsForgotten(t *testing.T) {
	t.Parallel()
	a := beginAttempt(newCluster(t))
	a.wantToReach("kfake")
	a.moveAwayFor(newCluster(t, v1(), kfake.ClusterID("other")))
	a.wantToReach("kfake")
	a.wantToReach("kfake")
	a.wantWarnings(forgets, 1)
	a.wantWarnings(continues, 0)
}

// tunneledConn has no deadlines, like a connection through SSH.
type tunneledConn struct{ net.Conn }

func (tunneledConn) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (tunneledConn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (tunneledConn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

func TestConnectionWithoutDeadlinesIsChecked(t *testing.T) {
	t.Parallel()
	a := beginAttempt(newCluster(t))
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := a.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tunneledConn{conn}, nil
	}
	a.config.Opts = append(a.config.Opts, kgo.Dialer(dial))
	a.wantToReach("kfake")
	a.moveAwayFor(newCluster(t, v1(), kfake.ClusterID("other")))
	a.wantToReach("kfake")
	a.wantWarnings(forgets, 1)
}

func (a *attempt) moveAwayFor(server *cluster) {
	(&fanOutJob{cluster: a.cluster, switchboard: a.switchboard}).loseFirstTo(server)
}

func TestHookWithConnectionsDoesNotDisableTheCheckOfTheCluster(t *testing.T) {
	t.Parallel()
	var seen connectionTypes
	a := beginAttempt(newCluster(t), kgo.WithHooks(&seen))
	a.wantToReach("kfake")
	probed := time.Now()
	a.eventually(func() bool { return time.Since(probed) > time.Second }) // A probe applies for that long.
	a.moveAwayFor(newCluster(t, v1(), kfake.ClusterID("other")))
	a.wantToReach("kfake")
	a.wantWarnings(forgets, 1)
	if seen.wrapped.Load() > 0 {
		t.Errorf("the hook saw %d wrapped connections", seen.wrapped.Load())
	}
}

func TestConfiguredServersMayLeadToANewCluster(t *testing.T) {
	t.Parallel()
	a, other := beginAttempt(newCluster(t)), newCluster(t, kfake.ClusterID("other"))
	a.wantToReach("kfake")
	a.reroute(other.servers[0], balancer, a.servers[0])
	a.wantToReach("other")
	a.wantToReach("other")
	a.wantWarnings(continues, 1)
}

// advertise makes a server report an id, which may be nil, and the first broker of a cluster.
func (c *cluster) advertise(id *string, of *cluster) {
	brokers, err := kmsg.NewPtrMetadataRequest().RequestWith(c.deadline(), of.client)
	c.mustWrite(err)
	c.fake.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		answer := r.ResponseKind().(*kmsg.MetadataResponse)
		answer.ClusterID, answer.Brokers = id, brokers.Brokers
		return answer, nil, true
	})
}

func TestServerWithoutAnIDIsAccepted(t *testing.T) {
	t.Parallel()
	a, anonymous := beginAttempt(newCluster(t)), newCluster(t)
	a.wantToReach("kfake")
	anonymous.advertise(nil, a.cluster)
	a.reroute(anonymous.servers[0], a.servers[0])
	a.wantToReach("")
	a.wantWarnings("cluster", 0)
}

func TestProxyMayReportAnotherIDThanItsBrokers(t *testing.T) {
	t.Parallel()
	a, proxy := beginAttempt(newV1(t)), newCluster(t) // A newer broker would refuse the client itself.
	proxy.advertise(new("proxy"), a.cluster)
	a.reroute(proxy.servers[0], balancer)
	a.wantToReach("proxy")
	a.wantToReach("kfake")
	a.wantWarnings(forgets, 0)
}

func TestOwnOptionForRebootstrapWins(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	a := beginAttempt(newCluster(t), kgo.OnRebootstrapRequired(func() ([]string, error) {
		calls.Add(1)
		return []string{balancer}, nil
	}))
	a.wantToReach("kfake")
	a.moveAwayFor(redirector(t))
	a.wantToReach("kfake")
	if calls.Load() == 0 {
		t.Error("the client has not called the user's function")
	}
}
