package storagetest

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// EndsConnections tests that closing a storage closes its connections. The server's responses do
// not matter. open returns a storage on the server at url.
func EndsConnections(t *testing.T, server http.Handler, open func(url string) storage.Blobs) {
	t.Helper()
	type change struct {
		conn  net.Conn
		state http.ConnState
	}
	changes := make(chan change, 1000)
	s := httptest.NewUnstartedServer(server)
	s.Config.ConnState = func(c net.Conn, state http.ConnState) { changes <- change{c, state} }
	s.Start()
	defer s.Close()
	b := open(s.URL)
	_, _ = b.Get(t.Context(), "a")
	if err := b.(io.Closer).Close(); err != nil {
		t.Fatal(err)
	}
	// The timeout is shorter than the clients' idle timeout, which would close the connections
	// anyway.
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	opened := map[net.Conn]bool{}
	for seen := false; !seen || len(opened) > 0; {
		select {
		case c := <-changes:
			seen, opened[c.conn] = true, true
			if c.state == http.StateClosed {
				delete(opened, c.conn)
			}
		case <-ctx.Done():
			t.Fatalf("%d connections are left open", len(opened))
		}
	}
}
