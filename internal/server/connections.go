package server

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// connections limits the open connections of an Endpoint to maxConnections. A new connection above
// the limit replaces the connection that has been waiting longest. If it were refused instead, idle
// clients could make a liveness probe fail.
type connections struct {
	warner *limitWarner

	mu   sync.Mutex
	open map[net.Conn]*connection
	// clock orders the uses of the connections.
	clock   uint64
	closing bool
}

type connection struct {
	lastUse uint64
	// used is true once a request has arrived, and protected while a handler serves a request that
	// counts towards a limit.
	used, protected bool
}

// connectionKey is the context key of a request's *connection.
type connectionKey struct{}

func newConnections(warner *limitWarner) *connections {
	return &connections{warner: warner, open: map[net.Conn]*connection{}}
}

// add is the http.Server's ConnContext.
func (cs *connections) add(ctx context.Context, conn net.Conn) context.Context {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := &connection{}
	cs.touch(c)
	cs.open[conn] = c
	switch {
	case cs.closing:
		cs.close(conn)
	case len(cs.open) > maxConnections:
		oldest := conn
		for other, o := range cs.open {
			if !o.protected && o.lastUse < cs.open[oldest].lastUse {
				oldest = other
			}
		}
		cs.close(oldest)
		cs.warner.warn("closing the oldest idle connections", "connections", maxConnections)
	}
	return context.WithValue(ctx, connectionKey{}, c)
}

// change is the http.Server's ConnState.
func (cs *connections) change(conn net.Conn, state http.ConnState) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch c := cs.open[conn]; {
	case state == http.StateClosed || state == http.StateHijacked:
		delete(cs.open, conn)
	case state == http.StateActive && c != nil:
		c.used = true
		cs.touch(c)
	}
}

// protect keeps the connection of the request with this context open until release is called.
func (cs *connections) protect(ctx context.Context) (release func()) {
	c := ctx.Value(connectionKey{}).(*connection)
	set := func(protected bool) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		c.protected = protected
		cs.touch(c)
	}
	set(true)
	return func() { set(false) }
}

// closeUnused closes the connections that have sent no request, and all later connections. Browsers
// open such connections in advance, and http.Server.Shutdown would wait for them.
func (cs *connections) closeUnused() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.closing = true
	for conn, c := range cs.open {
		if !c.used {
			cs.close(conn)
		}
	}
}

// touch needs the lock.
func (cs *connections) touch(c *connection) {
	cs.clock++
	c.lastUse = cs.clock
}

// close needs the lock. It does not block, because it sends no TLS alert.
func (cs *connections) close(conn net.Conn) {
	delete(cs.open, conn)
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	conn.Close()
}
