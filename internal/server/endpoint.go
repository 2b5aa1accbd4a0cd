package server

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// shutdownGrace is how long requests in progress may take when an endpoint closes.
const shutdownGrace = 2 * time.Second

// Access configures the protection of an Endpoint. The zero value serves plain HTTP to everyone.
type Access struct {
	// Token, if not nil, returns the token that all routes except the public routes require.
	Token func() string
	// Certificate, if not nil, enables TLS and returns the certificate for a new connection.
	Certificate func() *tls.Certificate
}

// Endpoint is a running HTTP server that enforces an Access, Guard and the limits of this package.
type Endpoint struct {
	url         string
	http        *http.Server
	connections *connections
	// cancel ends the contexts of all requests.
	cancel context.CancelFunc
	done   chan error
}

// Serve serves mux on listener in the background. The caller must call Close, which also closes the
// listener.
func Serve(listener net.Listener, mux *http.ServeMux, access Access, log *slog.Logger) *Endpoint {
	ctx, cancel := context.WithCancel(context.Background())
	warner := &limitWarner{log: log}
	e := &Endpoint{url: "http://" + reachableAddress(listener), connections: newConnections(warner), cancel: cancel, done: make(chan error, 1)}
	// The token is checked first, so that requests without it cannot use up the limit of the API.
	h := limitRequests(mux, e.connections, warner)
	if access.Token != nil {
		h = requireToken(mux, access.Token, h)
	}
	e.http = &http.Server{
		// A browser's check of the certificate prevents DNS rebinding, so any host name is safe with TLS.
		Handler:           Guard(h, IsLoopback(listener) && access.Certificate == nil),
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       e.connections.add,
		ConnState:         e.connections.change,
		ErrorLog:          slog.NewLogLogger(quietHandshakes{log.Handler()}, slog.LevelWarn),
	}
	if access.Certificate != nil {
		e.url = "https://" + reachableAddress(listener)
		// HTTP/2 is not offered, because the limits assume one request at a time on a connection.
		listener = tls.NewListener(listener, &tls.Config{
			MinVersion:     tls.VersionTLS12,
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return access.Certificate(), nil },
		})
	}
	go func() { e.done <- e.http.Serve(listener) }()
	return e
}

// IsLoopback reports whether only this machine can connect to listener.
func IsLoopback(listener net.Listener) bool {
	tcp, ok := listener.Addr().(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

func reachableAddress(listener net.Listener) string {
	if tcp, ok := listener.Addr().(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", strconv.Itoa(tcp.Port))
	}
	return listener.Addr().String()
}

// URL returns the URL at which this machine can reach the endpoint.
func (e *Endpoint) URL() string { return e.url }

// Close stops the endpoint. It cancels the contexts of the requests in progress, so that those that
// wait end at once, and gives them shutdownGrace to respond.
func (e *Endpoint) Close() error {
	e.cancel()
	e.connections.closeUnused()
	ctx, cancel := context.WithTimeout(context.Background(), shutdownGrace)
	defer cancel()
	err := e.http.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, e.http.Close())
	}
	if served := <-e.done; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

// quietHandshakes logs failed TLS handshakes at the debug level, because each TCP health check
// causes one.
type quietHandshakes struct{ slog.Handler }

func (h quietHandshakes) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "http: TLS handshake error") {
		r.Level = slog.LevelDebug
	}
	if !h.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}
