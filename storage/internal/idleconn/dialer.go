package idleconn

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// Dialer creates HTTP connections as Dial does, and tracks them, so that Close can close the
// connections that a client keeps in its pool. The zero value is ready to use. A Dialer is safe for
// concurrent use.
type Dialer struct {
	mu     sync.Mutex
	open   map[*trackedConn]struct{}
	closed bool
}

// Configure makes t connect through the Dialer, and fail requests to a server that is unresponsive
// for Timeout.
func (d *Dialer) Configure(t *http.Transport) {
	t.DialContext = d.DialContext
	t.ResponseHeaderTimeout = Timeout
	// A smaller pool would make most concurrent requests open a new connection.
	t.MaxIdleConnsPerHost = max(t.MaxIdleConnsPerHost, 3*storage.MaxRequests)
	// HTTP/2 requests share a connection. Without pings, new requests would keep extending the
	// deadline of a dead connection.
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: Timeout / 2, PingTimeout: Timeout / 2}
}

// DialContext returns a connection whose reads and writes are limited to Timeout. It returns
// net.ErrClosed if the Dialer is closed.
func (d *Dialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := Dial(Timeout)(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		_ = c.Close()
		return nil, net.ErrClosed
	}
	if d.open == nil {
		d.open = map[*trackedConn]struct{}{}
	}
	k := &trackedConn{c, d}
	d.open[k] = struct{}{}
	return k, nil
}

// Close closes all connections.
func (d *Dialer) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for k := range d.open {
		_ = k.Conn.Close() // The connection is abandoned, so the error is irrelevant.
	}
	d.open = nil
	return nil
}

// trackedConn is a connection that its Dialer closes on Close.
type trackedConn struct {
	net.Conn
	dialer *Dialer
}

// writeChunkSize is the number of bytes that must be sent within Timeout.
const writeChunkSize = 64 << 10

// Write extends the read deadline while the write makes progress, because net/http already waits
// for the response while it sends a request. Connections from Dial do not do that: a client's
// heartbeats would keep a dead connection alive.
func (k *trackedConn) Write(p []byte) (n int, err error) {
	for part := range slices.Chunk(p, writeChunkSize) {
		_ = k.SetReadDeadline(time.Now().Add(Timeout)) // If the connection is closed, the write fails too.
		written, err := k.Conn.Write(part)
		n += written
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

func (k *trackedConn) Close() error {
	k.dialer.mu.Lock()
	delete(k.dialer.open, k)
	k.dialer.mu.Unlock()
	return k.Conn.Close()
}
