package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
)

// stallInterval is the time between two checks, and the age at which records count as stalled.
const stallInterval = 500 * time.Millisecond

// stallWatch reports the produce retries of a writer's clients to the job. The client
// library retries without limit and has no hook for it. So the watch looks at the age of
// the oldest unacknowledged batch, and takes the cause from the library's hooks and log.
type stallWatch struct {
	client.OwnHook
	config *client.Config
	chunks *chunkPool
	// stalled turns the library's debug log on. Only that log has the retriable
	// answers of brokers, such as NOT_ENOUGH_REPLICAS.
	stalled atomic.Bool

	mu      sync.Mutex
	address string
	cause   error
	causeAt time.Time
}

// run reports until ctx ends. linger is how long the client holds records on purpose.
func (w *stallWatch) run(ctx context.Context, linger time.Duration) {
	report := connector.NewRetry(ctx, "writing to Kafka")
	for backoff.Sleep(ctx, stallInterval) {
		sent, waiting := w.chunks.oldest()
		age := time.Since(sent) - linger
		stalled := waiting && age >= stallInterval
		w.stalled.Store(stalled)
		address, cause := w.causeSince(sent)
		w.config.WarnIfThrottled(ctx)
		switch {
		case stalled && cause != nil:
			report.Failed(address, cause)
		case stalled && age >= client.SlowRequest:
			cause = fmt.Errorf("the brokers have not acknowledged records for %v", age.Round(time.Second))
			if quota := w.config.Throttled(client.SlowRequest); quota != nil {
				cause = fmt.Errorf("%w: %w", cause, quota)
			}
			report.Failed(w.config.Addresses(), cause)
		default:
			report.Succeeded()
		}
	}
}

func (w *stallWatch) causeSince(t time.Time) (address string, cause error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.causeAt.Before(t) {
		return "", nil
	}
	return w.address, w.cause
}

func (w *stallWatch) note(address string, cause error) {
	if errors.Is(cause, kgo.ErrClientClosed) || errors.Is(cause, context.Canceled) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.address = address
	w.cause = cause
	w.causeAt = time.Now()
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (w *stallWatch) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil {
		w.note(client.AddressOf(broker), err)
	}
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (w *stallWatch) OnBrokerE2E(broker kgo.BrokerMetadata, _ int16, e2e kgo.BrokerE2E) {
	if err := e2e.Err(); err != nil {
		w.note(client.AddressOf(broker), err)
	}
}

// Level implements kgo.Logger.
func (w *stallWatch) Level() kgo.LogLevel {
	if w.stalled.Load() {
		return kgo.LogLevelDebug
	}
	return kgo.LogLevelWarn
}

// retriedAnswer finds a broker's answer in the library's summary of a produce response.
var retriedAnswer = regexp.MustCompile(`retrying@-?\d+,\d+\((.*?)\)}`)

// Log implements kgo.Logger.
func (w *stallWatch) Log(level kgo.LogLevel, msg string, keyvals ...any) {
	warning := level <= kgo.LogLevelWarn
	if warning {
		w.config.ConnLog.Log(level, msg, keyvals...)
	}
	for i := 1; i < len(keyvals); i += 2 {
		switch value := keyvals[i].(type) {
		case error:
			if warning {
				w.note(w.config.Addresses(), value)
			}
		case string:
			if m := retriedAnswer.FindStringSubmatch(value); m != nil {
				w.note(w.config.Addresses(), errors.New(m[1]))
			}
		}
	}
}
