//go:build long

package kafka

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

// quotaLog notes whether a log has named a quota.
type quotaLog struct{ named atomic.Bool }

func (l *quotaLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "exceeds a quota") {
		l.named.Store(true)
	}
	return len(line), nil
}

func TestQuotaIsNamed(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	fault(c.fake, kmsg.Fetch, -1, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ThrottleMillis = 600_000
		return resp
	})
	p := newProbed(c, topic)
	var failure *probeError
	c.eventually(func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		failure = p.round(ctx)
		return failure != nil && strings.Contains(failure.err.Error(), "exceeds a quota")
	})
	expect.Error(t, failure.err, c.servers[0], "consumer_byte_rate", "kafka.client.id")
	wantQuotaWarning(c, p.run)
	// A sink's watch asks its configuration in the same way.
	watch := &stallWatch{config: &p.config.Config, chunks: new(chunkPool)}
	wantQuotaWarning(c, func(ctx context.Context) { watch.run(ctx, 0) })
}

func wantQuotaWarning(c *cluster, run func(context.Context)) {
	c.Helper()
	var log quotaLog
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(health.NewContext(c.Context(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil)))))
	defer cancel()
	running.Go(func() { run(ctx) })
	c.eventually(log.named.Load)
}

type clientIDHook struct{ id atomic.Value }

func (h *clientIDHook) OnNewClient(cl *kgo.Client) { h.id.Store(cl.OptValue(kgo.ClientID)) }

func TestClientIDKey(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	for want, option := range map[string]SinkOption{"orders,ws_dfat=true": Client(), "code": Client(kgo.ClientID("code")), "kgo": IgnoreJobConfig()} {
		var hook clientIDHook
		writeWithKeys(t, func(in stream.Stream[string]) {
			stream.To(in, "out", Sink(topic, text{}, c.brokers(), option, Client(kgo.WithHooks(&hook))))
		}, "kafka.client.id", "orders,ws_dfat=true")
		if got := hook.id.Load(); got != want {
			t.Errorf("the client id is %v, want %s", got, want)
		}
	}
}
