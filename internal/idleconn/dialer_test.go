package idleconn

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowUploadIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces = 10
		client, server := net.Pipe()
		c, answer := &kept{Conn: &conn{Conn: client, timeout: Timeout}}, make(chan error)
		go func() {
			_, err := c.Read(make([]byte, 1))
			answer <- err
		}()
		go func() {
			for range pieces {
				time.Sleep(Timeout / 2) //nolint:forbidigo // the virtual clock moves
				_, _ = io.CopyN(io.Discard, server, piece)
			}
		}()
		if n, err := c.Write(make([]byte, pieces*piece)); n != pieces*piece || err != nil {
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
