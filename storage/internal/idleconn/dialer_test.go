package idleconn

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowUploadIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces = 10
		client, server := net.Pipe()
		c, answer := &trackedConn{Conn: &conn{Conn: client, timeout: Timeout}}, make(chan error)
		go func() {
			_, err := c.Read(make([]byte, 1))
			answer <- err
		}()
		go func() {
			for range pieces {
				time.Sleep(Timeout / 2) //nolint:forbidigo // the virtual clock moves
				_, _ = io.CopyN(io.Discard, server, writeChunkSize)
			}
		}()
		if n, err := c.Write(make([]byte, pieces*writeChunkSize)); n != pieces*writeChunkSize || err != nil {
			t.Errorf("%d bytes are sent: %v", n, err)
		}
		if err := <-answer; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("in the silence that follows: %v", err)
		}
	})
}

func TestDialerClosesWhatIsOpen(t *testing.T) {
	addr := listen(t)
	var d Dialer
	var conns []net.Conn
	for range 3 {
		c, err := d.DialContext(t.Context(), "tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, c)
	}
	if err := conns[0].Close(); err != nil || len(d.open) != 2 {
		t.Errorf("%d connections are open, want 2: %v", len(d.open), err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range conns {
		if _, err := c.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
			t.Errorf("written to a connection that is closed: %v", err)
		}
	}
	if _, err := d.DialContext(t.Context(), "tcp", addr); !errors.Is(err, net.ErrClosed) {
		t.Errorf("dialled when closed: %v", err)
	}
}

func TestRequestsDoNotKeepADeadConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Dialer
		var dials atomic.Int32
		transport := &http.Transport{Protocols: new(http.Protocols)}
		transport.Protocols.SetUnencryptedHTTP2(true)
		d.Configure(transport)
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			client, server := net.Pipe()
			t.Cleanup(func() { _ = client.Close() })
			go func() { _, _ = io.Copy(io.Discard, server) }()
			return &trackedConn{&conn{Conn: client, timeout: Timeout}, &d}, nil
		}
		client := http.Client{Transport: transport, Timeout: Timeout * 2 / 7}
		for range 6 {
			if _, err := client.Get("http://silent/"); err == nil {
				t.Fatal("an answer of nobody")
			}
			synctest.Wait()
		}
		if n := dials.Load(); n != 2 {
			t.Errorf("%d connections, want 2", n)
		}
	})
}
