package client

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// connectionLog is the kgo.Logger of a client. It remembers the last connection problem. When the
// library retries until a deadline, its error reports only the timeout, and the remembered problem
// supplies the cause.
type connectionLog struct {
	mu   sync.Mutex
	text string
	at   time.Time
}

func (*connectionLog) Level() kgo.LogLevel { return kgo.LogLevelWarn }

// Log implements kgo.Logger.
func (c *connectionLog) Log(_ kgo.LogLevel, msg string, keyvals ...any) {
	for i := 0; i+1 < len(keyvals); i += 2 {
		if keyvals[i] == "err" && keyvals[i+1] != nil {
			msg = fmt.Sprintf("%s: %v", msg, keyvals[i+1])
		}
	}
	c.note(msg)
}

// OnBrokerRead implements kgo.HookBrokerRead. The library does not log that a broker has closed the
// connection during authentication.
func (c *connectionLog) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if errors.Is(err, loginRateError{}) {
		c.note(err.Error())
		return
	}
	if err != nil && (kmsg.Key(key) == kmsg.SASLHandshake || kmsg.Key(key) == kmsg.SASLAuthenticate) {
		c.note(fmt.Sprintf("the broker closed the connection during SASL authentication, which may mean that the user, the password or the mechanism is wrong: %v", err))
	}
}

// causeLifetime is how long a problem takes precedence over a timeout.
const causeLifetime = 3 * time.Second

// isTimeout reports whether a problem is a timeout or a cancellation, which names no cause.
func isTimeout(text string) bool {
	return strings.HasSuffix(text, "i/o timeout") || strings.HasSuffix(text, "deadline exceeded") || strings.HasSuffix(text, " canceled")
}

// note remembers a problem. The deadline of a retry loop often interrupts its last connection, and
// that timeout must not replace the reason for the retries.
func (c *connectionLog) note(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isTimeout(text) && !isTimeout(c.text) && time.Since(c.at) < causeLifetime {
		return
	}
	c.text, c.at = text, time.Now()
}

// recent returns the last problem, unless it is older than d or err already mentions it.
func (c *connectionLog) recent(d time.Duration, err error) (text string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.text, c.text != "" && time.Since(c.at) <= d && !strings.Contains(err.Error(), c.text)
}
