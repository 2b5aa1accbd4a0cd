package testhost

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// connection is a socket to a child.
type connection struct {
	*frame.Writer
	socket net.Conn
}

// connect waits until the child in dir listens. The attempt closes the connection when it ends.
func (a *attempt) connect(dir string) (*connection, error) {
	for {
		socket, err := net.Dial("unix", socketIn(dir))
		if err != nil {
			if !backoff.Sleep(a.ctx, 2*time.Millisecond) {
				return nil, context.Cause(a.ctx)
			}
			continue
		}
		c := &connection{frame.NewWriter(socket), socket}
		a.running.Go(func() { _ = c.Run() }) // The reader reports a broken connection.
		a.running.Go(func() {
			<-a.ctx.Done()
			c.cut()
		})
		return c, nil
	}
}

func (c *connection) cut() {
	c.Close()
	_ = c.socket.Close() // It may be closed already.
}

// read passes each frame to handle, which may keep the body. It returns the error that has ended the
// stream, which for the frame Failed is a *Failure.
func (c *connection) read(peer string, handle func(frame.Type, []byte)) error {
	in := frame.NewReader(c.socket)
	for {
		t, body, err := in.Next()
		if err != nil {
			return fmt.Errorf("the connection to %s has failed: %w", peer, err)
		}
		if t == frame.Failed {
			f := frame.Parse(body)
			return &Failure{Fatal: f.Bool(), Message: f.Text()}
		}
		handle(t, bytes.Clone(body))
	}
}
