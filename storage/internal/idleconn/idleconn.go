// Package idleconn creates network connections that fail when the peer is unresponsive, instead of
// blocking forever.
//
// Each read and write gets its own deadline, so a transfer may take any time as long as it makes
// progress. The first error closes the connection. [Dial] returns a plain dial function. [Dialer]
// is for HTTP clients: call Configure before the transport's first request, and Close when the
// client is no longer needed.
package idleconn

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"
)

// Timeout is how long a storage server may be unresponsive.
const Timeout = time.Minute

// Dial returns a dial function for connections on which each read and write fails after timeout.
// Connecting is limited to timeout or 30 s, whichever is shorter.
func Dial(timeout time.Duration) func(ctx context.Context, network, addr string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: min(timeout, 30*time.Second), KeepAlive: 30 * time.Second}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dialer.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &conn{Conn: c, timeout: timeout}, nil
	}
}

type conn struct {
	net.Conn
	timeout time.Duration
	// failure is the first error.
	failure atomic.Pointer[error]
}

func (c *conn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, c.failed(err)
	}
	n, err := c.Conn.Read(p)
	return n, c.failed(err)
}

func (c *conn) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, c.failed(err)
	}
	n, err := c.Conn.Write(p)
	return n, c.failed(err)
}

// failed closes the connection at its first error, because data that arrives later could be
// mistaken for the response to another request. It adds the first error to later errors.
func (c *conn) failed(err error) error {
	if err == nil || c.failure.CompareAndSwap(nil, &err) {
		if err != nil {
			_ = c.Close() // The caller gets err, which is the cause.
		}
		return err
	}
	return fmt.Errorf("%w (before that: %w)", err, *c.failure.Load())
}
