package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/health"
)

const quotaRemedy = "raise the quota of the job's user or client id (consumer_byte_rate, producer_byte_rate or request_percentage), " +
	"or set a kafka.client.id that no other program uses"

// throttles remembers the delays by which brokers enforce quotas. During a delay the client library
// holds its requests back, so they time out as if the broker were unreachable.
type throttles struct {
	mu sync.Mutex
	// until is the latest end of a delay, and address the broker that has imposed it.
	until   time.Time
	address string
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (t *throttles) OnBrokerThrottle(broker kgo.BrokerMetadata, delay time.Duration, _ bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if end := time.Now().Add(delay); end.After(t.until) {
		t.until, t.address = end, AddressOf(broker)
	}
}

// Throttled returns an error that names the quota if a broker has delayed a client of
// the source or sink within a period before now. Otherwise it returns nil.
func (c *Config) Throttled(within time.Duration) error {
	c.throttles.mu.Lock()
	defer c.throttles.mu.Unlock()
	if time.Since(c.throttles.until) >= within {
		return nil
	}
	return fmt.Errorf("broker %s delays requests because the job exceeds a quota; %s", c.throttles.address, quotaRemedy)
}

// WarnIfThrottled warns about a quota, once for the operator of ctx. Short delays slow a job down
// without failing any request.
func (c *Config) WarnIfThrottled(ctx context.Context) {
	if c.logins.limited.Load() {
		health.WarnOnce(ctx, loginRateError{}.Error())
	}
	if c.Throttled(time.Minute) != nil {
		health.WarnOnce(ctx, "kafka delays requests because the job exceeds a quota; if the job falls behind, "+quotaRemedy)
	}
}
