package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
)

// pipes is a listener in memory, so that an Endpoint runs in virtual time.
type pipes struct {
	*testing.T
	endpoint *Endpoint
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func (p *pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.accepted:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// servePipes serves routes of each class. A request with the parameter wait blocks for 30 seconds,
// like a profile.
func servePipes(t *testing.T, access Access) *pipes {
	mux := http.NewServeMux()
	for _, pattern := range []string{"GET /healthz", "GET /readyz", "GET /metrics", "GET /assets/", "GET /weir/profile", "/later"} {
		mux.Handle(pattern, (&Server{}).jsonHandler(func(r *http.Request) (any, error) {
			if r.URL.Query().Has("wait") {
				select {
				case <-r.Context().Done():
					return nil, httpErrorf(http.StatusServiceUnavailable, "canceled")
				case <-time.After(30 * time.Second):
				}
			}
			return rest.Empty{}, readBody(r, new(any))
		}))
	}
	p := &pipes{T: t, accepted: make(chan net.Conn), closed: make(chan struct{})}
	p.endpoint = Serve(p, mux, access, slog.New(slog.DiscardHandler))
	return p
}

func (p *pipes) stop() {
	if err := p.endpoint.Close(); err != nil {
		p.Error(err)
	}
}

// peer is a client's connection. codes receives the status of each response, and is closed when the
// server closes the connection.
type peer struct{ codes chan int }

// send opens a connection and writes text to it. It returns when the server has done all it can.
func (p *pipes) send(text string) peer {
	client, server := net.Pipe()
	p.accepted <- server
	c := peer{make(chan int, 1)}
	var group sync.WaitGroup
	group.Go(func() { _, _ = io.WriteString(client, text) }) // The server may refuse the rest.
	group.Go(func() {
		defer close(c.codes)
		for r := bufio.NewReader(client); ; {
			resp, err := http.ReadResponse(r, nil)
			if err != nil {
				return
			}
			c.codes <- resp.StatusCode
			resp.Body.Close()
		}
	})
	p.Cleanup(func() {
		client.Close()
		group.Wait()
	})
	synctest.Wait()
	return c
}

func (p *pipes) get(path string, headers ...string) peer {
	return p.send("GET " + path + " HTTP/1.1\r\nHost: job\r\n" + strings.Join(append(headers, "\r\n"), "\r\n"))
}

func (p *pipes) want(what string, c peer, code int) {
	p.Helper()
	if got := <-c.codes; got != code {
		p.Errorf("%s: status %d, want %d", what, got, code)
	}
}

func TestNewRouteNeedsTheToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := servePipes(t, Access{Token: func() string { return "sesame" }})
		defer p.stop()
		for path, code := range map[string]int{
			"/later": 401, "/unknown": 401, "/later?token=sesame": 401, "/assets/../later": 401, "/metrics/": 401,
			"/healthz": 200, "/metrics": 200, "/assets/app.js": 200,
		} {
			p.want(path, p.get(path), code)
		}
		for value, code := range map[string]int{
			"Bearer sesame": 200, "bearer  sesame": 200, "Bearer": 401, "Bearer sesam": 401, "Bearer sesame2": 401, "Basic sesame": 401, "sesame": 401,
		} {
			p.want(value, p.get("/later", "Authorization: "+value), code)
		}
	})
}

func TestSizeLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := servePipes(t, Access{})
		defer p.stop()
		post := func(size int) peer {
			return p.send(fmt.Sprintf("POST /later HTTP/1.1\r\nHost: job\r\nContent-Length: %d\r\n\r\n%q", size, strings.Repeat("x", size-2)))
		}
		p.want("the largest body", post(maxBodyBytes), 202)
		p.want("a larger body", post(maxBodyBytes+1), 413)
		p.want("a large header", p.get("/later", "Cookie: "+strings.Repeat("x", 2*maxHeaderBytes)), 431)
		<-time.After(time.Second) // net/http delays the close after a refusal.
	})
}

func TestTimeLimits(t *testing.T) {
	for _, c := range []struct {
		name, text string
		// code is 0 if the response does not matter.
		code  int
		limit time.Duration
	}{
		{"no request", "", 0, headerTimeout},
		{"half a header", "GET /later HTTP/1.1\r\n", 0, headerTimeout},
		{"half a body", "POST /later HTTP/1.1\r\nHost: job\r\nContent-Length: 2\r\n\r\n{", 408, readTimeout},
		{"idle", "GET /later HTTP/1.1\r\nHost: job\r\n\r\n", 200, idleTimeout},
		{"idle after the longest profile", "GET /weir/profile?wait HTTP/1.1\r\nHost: job\r\n\r\n", 200, 30*time.Second + idleTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := servePipes(t, Access{})
			defer p.stop()
			begin, conn := time.Now(), p.send(c.text)
			if c.code != 0 {
				p.want(c.name, conn, c.code)
			}
			for range conn.codes {
				continue
			}
			if got := time.Since(begin).Truncate(time.Second); got != c.limit {
				t.Errorf("%s: the connection was closed after %v of virtual time, want %v", c.name, got, c.limit)
			}
		})
	}
}

func TestProbesAnswerAtEveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := servePipes(t, Access{})
		var waiting []peer
		for _, class := range []struct {
			path  string
			limit int
		}{{"/weir/profile", maxWaitingRequests}, {"/metrics", maxPublicRequests}, {"/later", maxAPIRequests}} {
			p.want(class.path+" while the other classes are full", p.get(class.path), 200)
			for range class.limit {
				waiting = append(waiting, p.get(class.path+"?wait"))
			}
			p.want(class.path+" above the limit", p.get(class.path), 429)
		}
		begin, oldest := time.Now(), p.send("")
		for range maxConnections {
			p.send("")
		}
		p.want("the oldest idle connection", oldest, 0)
		p.want("/healthz", p.get("/healthz"), 200)
		p.want("/readyz", p.get("/readyz"), 200)
		if open := len(p.endpoint.connections.open); open != maxConnections {
			t.Errorf("%d connections are open", open)
		}
		p.stop()
		for _, c := range waiting {
			p.want("a request that waits at the shutdown", c, 503)
		}
		if waited := time.Since(begin); waited >= shutdownGrace {
			t.Errorf("the shutdown took %v of virtual time", waited)
		}
	})
}

func TestOperationLimits(t *testing.T) {
	h := newHarness(t)
	h.job.take = func(ctx context.Context, _, _ string) (string, error) {
		<-ctx.Done()
		return "", ctx.Err()
	}
	for range maxRunningOperations {
		h.want("POST", "/jobs/JOB/checkpoints", "", 202, nil)
	}
	h.want("POST", "/jobs/JOB/checkpoints", "", 429, nil)

	keep := func(ended time.Time) {
		h.server.ops.change(func() {
			for i := range maxKeptOperations {
				h.server.ops.ops[fmt.Sprint(i)] = &operation{kind: savepointKind, result: &rest.Operation{}, ended: ended}
			}
		})
	}
	keep(now)
	h.want("POST", "/jobs/JOB/savepoints", "", 429, nil)
	h.want("POST", "/jobs/JOB/stop", "", 202, nil)
	keep(now.Add(-resultRetention - time.Second))
	h.want("POST", "/jobs/JOB/savepoints", "", 202, nil)
}
