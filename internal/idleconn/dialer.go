package idleconn

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Dialer makes connections for HTTP as Dial does, and closes those that a client keeps
// for requests that do not come any more.
type Dialer struct {
	mu     sync.Mutex
	open   map[*kept]struct{}
	closed bool
}

// Configure makes t connect by the Dialer, and give up where a server stays silent.
func (d *Dialer) Configure(t *http.Transport) {
	t.DialContext = d.DialContext
	t.ResponseHeaderTimeout = Timeout
	// Requests share a connection of HTTP/2, and new ones would keep a dead one alive.
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: Timeout / 2, PingTimeout: Timeout / 2}
}

// DialContext connects, with Timeout, until the Dialer is closed.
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
		d.open = map[*kept]struct{}{}
	}
	k := &kept{c, d}
	d.open[k] = struct{}{}
	return k, nil
}

// Close closes all connections.
func (d *Dialer) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for k := range d.open {
		_ = k.Conn.Close() // nobody waits for what it has to say
	}
	d.open = nil
	return nil
}

type kept struct {
	net.Conn
	dialer *Dialer
}

// piece is how much has to be sent within Timeout.
const piece = 64 << 10

// Write counts progress against silence: net/http waits for the answer all the while a
// request is sent. That is not for all connections, as heartbeats would count, too.
func (k *kept) Write(p []byte) (n int, err error) {
	for part := range slices.Chunk(p, piece) {
		_ = k.SetReadDeadline(time.Now().Add(Timeout)) // if it is closed the write tells
		written, err := k.Conn.Write(part)
		if n += written; err != nil {
			return n, err
		}
	}
	return n, nil
}

func (k *kept) Close() error {
	k.dialer.mu.Lock()
	delete(k.dialer.open, k)
	k.dialer.mu.Unlock()
	return k.Conn.Close()
}
