package jetstream

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
)

const (
	// requestTimeout limits a request, and a write to the socket.
	requestTimeout = 5 * time.Second
	// The client gives up a server that has not answered two pings.
	pingInterval = 3 * time.Second
)

var errInterrupted = errors.New("the connection was interrupted")

// connection is a client that connects at its first use. It is safe for concurrent use.
type connection struct {
	*clientConfig
	// problem is the last error that the client has reported outside a request since it has connected.
	problem atomic.Pointer[error]

	mu sync.Mutex
	// js is nil until the first login.
	js     natsjs.JetStream
	closed bool
}

// client returns the client if it is connected.
func (c *connection) client() (natsjs.JetStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return nil, nats.ErrConnectionClosed
	case c.js == nil || c.js.Conn().IsClosed():
		js, err := c.dial()
		if err != nil {
			return nil, err
		}
		c.js = js
	case !c.js.Conn().IsConnected():
		return nil, c.explain(errors.New("the connection is lost"))
	}
	return c.js, nil
}

func (c *connection) dial() (natsjs.JetStream, error) {
	note := func(_ *nats.Conn, err error) {
		if err != nil {
			c.problem.Store(&err)
		}
	}
	o := nats.GetDefaultOptions()
	o.Servers, o.Name = c.urls, "weir"
	o.MaxReconnect = -1
	o.ReconnectWait = 250 * time.Millisecond
	o.PingInterval = pingInterval
	o.FlusherTimeout, o.ReconnectOnFlusherError = requestTimeout, true
	o.DisconnectedErrCB, o.ReconnectErrCB = note, note
	o.AsyncErrorCB = func(nc *nats.Conn, _ *nats.Subscription, err error) { note(nc, err) }
	o.ReconnectedCB = func(*nats.Conn) { c.problem.Store(nil) }
	for _, apply := range c.options {
		if apply == nil {
			continue
		}
		if err := apply(&o); err != nil {
			return nil, fatalf("invalid option of the client for %s: %w", c.address, err)
		}
	}
	o.ReconnectBufSize, o.RetryOnFailedConnect = -1, false
	c.problem.Store(nil)
	nc, err := o.Connect()
	if err != nil {
		return nil, c.dialError(err)
	}
	if version := nc.ConnectedServerVersion(); precedesSeries(version, 12) {
		nc.Close()
		return nil, fatalf("NATS at %s has version %s; upgrade it to 2.12 or later", c.address, version)
	}
	js, err := natsjs.New(nc)
	if err != nil {
		nc.Close()
	}
	return js, err
}

// dialError is final for a refusal, unless the same settings have worked before.
func (c *connection) dialError(err error) error {
	remedy, refused := "check that the server is running and that jetstream.URL is correct", true
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired), errors.Is(err, nats.ErrAuthRevoked):
		remedy = "check the login in jetstream.URL or jetstream.Credentials"
	case untrusted, errors.Is(err, nats.ErrSecureConnWanted):
		remedy = "check that jetstream.TLS matches the server"
	case errors.Is(err, nats.ErrTLS):
		remedy, refused = "check jetstream.TLS and jetstream.ClientCertificate", false
	default:
		refused = false
	}
	err = fmt.Errorf("cannot connect to NATS at %s: %w; %s", c.address, err, remedy)
	if refused && c.js == nil {
		return connector.Fatal(err)
	}
	return err
}

// request calls fn with the client and a deadline.
func (c *connection) request(ctx context.Context, fn func(context.Context, natsjs.JetStream) error) error {
	js, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.explain(fn(ctx, js))
}

// explain adds the server, and what else is known about the cause, to the error of a request.
func (c *connection) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, natsjs.ErrStreamNotFound):
		return doubtful{fmt.Errorf("jetstream: the stream %s does not exist at %s; create it, or check its name and the account of the login", c.stream, c.address)}
	case errors.Is(err, nats.ErrNoResponders):
		err = fmt.Errorf("%w; check that JetStream is enabled and that the stream has a leader", err)
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no answer in time: %w", err)
	}
	if problem := c.problem.Load(); problem != nil {
		err = fmt.Errorf("%w (the client has reported: %w)", err, *problem)
	}
	return fmt.Errorf("stream %s at %s: %w", c.stream, c.address, err)
}

func (c *connection) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.js != nil {
		c.js.Conn().Close()
	}
}

// precedesSeries reports whether a server's version is known to be older than 2.series.
func precedesSeries(version string, series int) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major < 2 || major == 2 && minor < series)
}
