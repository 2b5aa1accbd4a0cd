package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// remedy says what to do about a connection that cannot be made because of how
// the client, or the brokers' listener, is set up for TLS and SASL. It is empty
// for other errors, also for those that only may have that cause: a broker that
// closes a connection without a word may as well be going down.
func remedy(err error) string {
	if _, ok := errors.AsType[credentialsError](err); ok {
		return "" // The cause concerns the provider of the credentials, not a broker.
	}
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return "check user, password and mechanism (the kafka.sasl.* keys, or kgo.SASL in kafka.Client)"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "set kafka.sasl.mechanism, or kgo.SASL in kafka.Client, to a mechanism that the brokers have enabled (sasl.enabled.mechanisms)"
	case errors.Is(err, kerr.IllegalSaslState):
		return "the listener expects no SASL: leave out kafka.sasl.mechanism and kgo.SASL, or name the port of a listener with SASL in kafka.Brokers"
	}
	if r := remedyTLS(err); r != "" || err == nil {
		return r
	}
	for text, r := range untyped {
		if strings.Contains(err.Error(), text) {
			return r
		}
	}
	return ""
}

// untyped has the remedies of errors that the client library has no type for.
var untyped = map[string]string{
	"user and pass must be non-empty":                   "set both for kgo.SASL in kafka.Client; is a variable of the environment missing?",
	"a plaintext connection speaking to a tls endpoint": "the listener wants TLS: set kafka.security.protocol to SSL or SASL_SSL, set kgo.DialTLSConfig in kafka.Client, or name the port of a listener without TLS in kafka.Brokers",
	"the beginning of an HTTP response":                 "what answers is a web server: name the port of a listener for clients in kafka.Brokers",
}

func remedyTLS(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "trust the authority that signed the broker's certificate: set kafka.ssl.ca.location, or add it to RootCAs of the tls.Config (kgo.DialTLSConfig in kafka.Client)"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return "use a name of the certificate in kafka.Brokers and in the brokers' advertised.listeners, or set kafka.ssl.server-name or ServerName of the tls.Config"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "renew the broker's certificate, or set the clock right"
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "what answers does not speak TLS: name the port of a listener with TLS in kafka.Brokers, or turn TLS off (kafka.security.protocol, kgo.DialTLSConfig)"
	}
	if remote, ok := errors.AsType[*net.OpError](err); ok && remote.Op == "remote error" && isLastingAlert(remote.Err) {
		return "the broker refused the handshake: check kafka.ssl.certificate.location or Certificates of the tls.Config (kgo.DialTLSConfig in kafka.Client), which it must trust, and the versions of TLS"
	}
	return ""
}

// lastingAlerts are the answers of a peer that does not want the client's
// certificate, or what it speaks (RFC 8446, section 6).
var lastingAlerts = []tls.AlertError{40, 42, 43, 44, 45, 46, 48, 49, 70, 71, 112, 116, 120}

func isLastingAlert(err error) bool {
	for _, a := range lastingAlerts {
		if err.Error() == a.Error() {
			return true
		}
	}
	return false
}

// refusedInARow is how many connections a broker has to refuse, one after
// another, to a client that runs: one may come from a broker that is starting
// and does not know its users yet.
const refusedInARow = 3

// maxRefusalGrace is how long a restarting broker may take to load its users.
const maxRefusalGrace = 15 * time.Second

// logins records whether any broker has accepted a connection, including its login.
type logins struct{ accepted atomic.Bool }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (l *logins) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		l.accepted.Store(true)
	}
}

// refusalGrace returns how long refusals must last to be permanent. It is zero until the
// settings have worked once, so that a wrong password fails the first start promptly. It
// is less than the StartTimeout, which would otherwise turn the refusal into a restart.
func (c *client) refusalGrace() time.Duration {
	if !c.logins.accepted.Load() {
		return 0
	}
	return min(maxRefusalGrace, c.startTimeout/2)
}

// refusalSeries is a series of consecutive refusals.
type refusalSeries struct {
	count int
	since time.Time
}

// add counts a refusal and reports whether the series is now permanent.
func (s *refusalSeries) add(grace time.Duration) bool {
	if s.count++; s.count == 1 {
		s.since = time.Now()
	}
	return s.count >= refusedInARow && time.Since(s.since) >= grace
}

// refusals tells of brokers that refuse connections for good. Of what fetches
// and produces, the client library lets nobody know: it tries for ever.
type refusals struct {
	tell  func(error) // may be called more than once
	grace func() time.Duration

	mu     sync.Mutex
	inARow map[string]refusalSeries
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *refusals) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := addressOf(broker)
	r.mu.Lock()
	if r.inARow == nil {
		r.inARow = map[string]refusalSeries{}
	}
	var series refusalSeries
	permanent := false
	if remedy(err) != "" {
		series = r.inARow[address]
		permanent = series.add(r.grace())
	}
	r.inARow[address] = series
	r.mu.Unlock()
	if permanent {
		r.tell(fmt.Errorf("kafka broker %s refuses connections: %w", address, final(err)))
	}
}

// until is ctx, but ends with refused, too.
func until(ctx, refused context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(refused, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
