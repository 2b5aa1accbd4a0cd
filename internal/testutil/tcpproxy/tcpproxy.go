// Package tcpproxy forwards TCP connections to a test's server, with delays and with faults that close
// no connection.
package tcpproxy

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

// Proxy forwards connections until its test ends.
type Proxy struct {
	// Address is the loopback address on which the proxy listens.
	Address string

	ctx   context.Context
	delay atomic.Int64
	rate  atomic.Int64
	bytes atomic.Int64
	wg    sync.WaitGroup

	mu     sync.Mutex
	target string
	links  []*link
}

type link struct {
	server net.Conn
	silent atomic.Bool
}

// New returns a proxy for the server at target.
func New(t testing.TB, target string) *Proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	p := &Proxy{Address: listener.Addr().String(), ctx: ctx, target: target}
	p.wg.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.serve(client)
		}
	})
	t.Cleanup(func() {
		cancel()
		listener.Close()
		p.wg.Wait()
	})
	return p
}

// Delay holds back the server's further data for d, without limiting its rate.
func (p *Proxy) Delay(d time.Duration) { p.delay.Store(int64(d)) }

// Throttle limits the further data of each connection and direction to a rate, unless that is 0.
func (p *Proxy) Throttle(bytesPerSecond int64) { p.rate.Store(bytesPerSecond) }

// Bytes returns the size of the data that the proxy has received so far, from both sides of all connections.
func (p *Proxy) Bytes() int64 { return p.bytes.Load() }

// Silence drops all further data of the open connections, including delayed data. Neither side is told.
func (p *Proxy) Silence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		l.silent.Store(true)
	}
}

// FailOver is like Silence, but closes the server's side. New connections go to target, or get no answer
// if target is empty.
func (p *Proxy) FailOver(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		l.silent.Store(true)
		l.server.Close()
	}
	p.target, p.links = target, nil
}

func (p *Proxy) serve(client net.Conn) {
	context.AfterFunc(p.ctx, func() { client.Close() })
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.target == "" {
		return
	}
	server, err := net.Dial("tcp", p.target)
	if err != nil {
		client.Close()
		return
	}
	context.AfterFunc(p.ctx, func() { server.Close() })
	l := &link{server: server}
	p.links = append(p.links, l)
	p.forward(l, client, server, new(atomic.Int64))
	p.forward(l, server, client, &p.delay)
}

func (p *Proxy) forward(l *link, from, to net.Conn, delay *atomic.Int64) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 4096)
	p.wg.Go(func() {
		defer close(packets)
		for buffer := make([]byte, 32<<10); !l.silent.Load(); {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			p.bytes.Add(int64(n))
			packets <- packet{slices.Clone(buffer[:n]), time.Now().Add(time.Duration(delay.Load()))}
			if rate := p.rate.Load(); rate > 0 {
				backoff.Sleep(p.ctx, time.Duration(n)*time.Second/time.Duration(rate))
			}
		}
	})
	p.wg.Go(func() {
		for next := range packets {
			if backoff.Sleep(p.ctx, time.Until(next.due)) && !l.silent.Load() {
				_, _ = to.Write(next.data) // The other direction notices a closed connection.
			}
		}
		if !l.silent.Load() {
			to.Close()
		}
	})
}
