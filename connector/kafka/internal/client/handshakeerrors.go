package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// HandshakeRemedy returns the remedy for an error that a TLS or SASL misconfiguration of the client
// or the listener has caused. It returns "" for other errors, including ambiguous errors: a broker
// that closes a connection without a response may just be shutting down.
func HandshakeRemedy(err error) string {
	if _, ok := errors.AsType[credentialsError](err); ok {
		return "" // The cause concerns the provider of the credentials, not a broker.
	}
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return "check user, password and mechanism (the kafka.sasl.* keys, or kgo.SASL in kafka.Client)"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "set kafka.sasl.mechanism, or kgo.SASL in kafka.Client, to a mechanism that the brokers have enabled (sasl.enabled.mechanisms)"
	case errors.Is(err, kerr.IllegalSaslState):
		return "the listener expects no SASL: remove kafka.sasl.mechanism and kgo.SASL, or use the port of a SASL listener in kafka.Brokers"
	}
	if r := tlsRemedy(err); r != "" || err == nil {
		return r
	}
	for text, r := range remediesByText {
		if strings.Contains(err.Error(), text) {
			return r
		}
	}
	return ""
}

// remediesByText holds the remedies for errors that the client library has no type for.
var remediesByText = map[string]string{
	"user and pass must be non-empty":                   "set both for kgo.SASL in kafka.Client; check for a missing environment variable",
	"a plaintext connection speaking to a tls endpoint": "the listener requires TLS: set kafka.security.protocol to SSL or SASL_SSL, set kgo.DialTLSConfig in kafka.Client, or use the port of a listener without TLS in kafka.Brokers",
	"the beginning of an HTTP response":                 "the address belongs to a web server: use the port of a Kafka client listener in kafka.Brokers",
}

func tlsRemedy(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "trust the authority that signed the broker's certificate: set kafka.ssl.ca.location, or add it to RootCAs of the tls.Config (kgo.DialTLSConfig in kafka.Client)"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return "use a name of the certificate in kafka.Brokers and in the brokers' advertised.listeners, or set kafka.ssl.server-name or ServerName of the tls.Config"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "renew the broker's certificate, or correct the system clock"
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "the server does not speak TLS: use the port of a TLS listener in kafka.Brokers, or turn TLS off (kafka.security.protocol, kgo.DialTLSConfig)"
	}
	if remote, ok := errors.AsType[*net.OpError](err); ok && remote.Op == "remote error" && isPermanentAlert(remote.Err) {
		return "the broker refused the handshake: check that it trusts the client certificate in kafka.ssl.certificate.location or Certificates of the tls.Config (kgo.DialTLSConfig in kafka.Client), and check the versions of TLS"
	}
	return ""
}

// permanentAlerts are the TLS alerts with which a peer rejects the client's certificate or protocol
// (RFC 8446, section 6).
var permanentAlerts = []tls.AlertError{40, 42, 43, 44, 45, 46, 48, 49, 70, 71, 112, 116, 120}

func isPermanentAlert(err error) bool {
	for _, a := range permanentAlerts {
		if err.Error() == a.Error() {
			return true
		}
	}
	return false
}

// RefusedInARow is how many consecutive connections a broker must refuse before the refusal counts
// as permanent. A single refusal may come from a broker that is starting and has not loaded its
// users yet.
const RefusedInARow = 3

// maxRefusalGrace is how long a restarting broker may take to load its users.
const maxRefusalGrace = 15 * time.Second

// logins records whether any broker has accepted a connection, including its login, and whether any has
// limited the rate of logins.
type logins struct {
	OwnHook
	accepted, limited atomic.Bool
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (l *logins) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		l.accepted.Store(true)
	}
}

// RefusalGrace returns how long refusals must last to be permanent. It is zero until the
// settings have worked once, so that a wrong password fails the first start promptly. It
// is less than the StartTimeout, which would otherwise turn the refusal into a restart.
func (c *Config) RefusalGrace() time.Duration {
	if !c.logins.accepted.Load() {
		return 0
	}
	return min(maxRefusalGrace, c.StartTimeout/2)
}

// refusalSeries is a series of consecutive refusals.
type refusalSeries struct {
	count int
	since time.Time
}

// add counts a refusal and reports whether the series is now permanent.
func (s *refusalSeries) add(grace time.Duration) bool {
	s.count++
	if s.count == 1 {
		s.since = time.Now()
	}
	return s.count >= RefusedInARow && time.Since(s.since) >= grace
}

// refusalHook detects brokers that permanently refuse connections. For fetch and produce requests,
// the client library retries forever without reporting the error.
type refusalHook struct {
	OwnHook
	onPermanent func(error) // may be called more than once
	grace       func() time.Duration

	mu     sync.Mutex
	inARow map[string]refusalSeries
}

// OnRefusal returns the option that makes a client call onPermanent, possibly more than once, when a
// broker permanently refuses connections.
func (c *Config) OnRefusal(onPermanent func(error)) kgo.Opt {
	return kgo.WithHooks(&refusalHook{onPermanent: onPermanent, grace: c.RefusalGrace})
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *refusalHook) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := AddressOf(broker)
	r.mu.Lock()
	if r.inARow == nil {
		r.inARow = map[string]refusalSeries{}
	}
	var series refusalSeries
	permanent := false
	if HandshakeRemedy(err) != "" {
		series = r.inARow[address]
		permanent = series.add(r.grace())
	}
	r.inARow[address] = series
	r.mu.Unlock()
	if permanent {
		r.onPermanent(fmt.Errorf("kafka broker %s refuses connections: %w", address, MarkFatal(err)))
	}
}

// WithCancelOn returns a child of ctx that is also canceled when refused ends.
func WithCancelOn(ctx, refused context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(refused, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// AddressOf returns the address of a broker as HOST:PORT.
func AddressOf(broker kgo.BrokerMetadata) string {
	return net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
}
