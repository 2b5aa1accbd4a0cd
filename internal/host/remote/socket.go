package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// errHostClosed ends an attempt whose host has closed the socket, as it does after any failure.
var errHostClosed = errors.New("the cluster has ended the attempt")

// socket is a connection to the host.
type socket struct {
	in  *frame.Reader
	out *frame.Writer
	// ctx ends when the connection is lost or no longer needed.
	ctx     context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
}

// openSocket takes ownership of conn, and closes it when ctx ends. The caller must call close.
func openSocket(ctx context.Context, conn net.Conn) *socket {
	s := &socket{in: frame.NewReader(conn), out: frame.NewWriter(conn)}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	s.running.Go(func() {
		if s.out.Run() != nil {
			s.cancel(errHostClosed)
		}
	})
	s.running.Go(func() {
		<-s.ctx.Done()
		s.out.Close()
		_ = conn.Close() // The host needs nothing that is still queued.
	})
	return s
}

// first reads the first frame, which must have the given type.
func (s *socket) first(want frame.Type) (*frame.Fields, error) {
	t, body, err := s.in.Next()
	switch {
	case err != nil:
		s.cancel(errHostClosed)
		return nil, fmt.Errorf("%w: %w", errHostClosed, err)
	case t != want:
		return nil, fmt.Errorf("%w: the first frame has the type %d", frame.ErrMalformed, t)
	}
	return frame.Parse(body), nil
}

// listen passes the remaining frames to handle, on a new goroutine. An error or a panic of handle goes
// to fail, and later frames are discarded. The socket stays open, so that the host learns of that
// error and not of a lost connection.
func (s *socket) listen(handle func(frame.Type, []byte) error, fail func(error)) {
	s.running.Go(func() {
		err := worker.Guard(func() error { return s.each(handle) })
		if err != nil {
			fail(err)
			_ = s.each(discardFrame) // It fails only for a stream that cannot be read any more.
		}
		s.cancel(errHostClosed)
	})
}

// each calls handle until the stream ends or handle fails.
func (s *socket) each(handle func(frame.Type, []byte) error) error {
	for {
		t, body, err := s.in.Next()
		if errors.Is(err, frame.ErrMalformed) {
			return err
		}
		if err != nil {
			return nil //nolint:nilerr // The host reports why a connection has ended.
		}
		if err := handle(t, body); err != nil {
			return err
		}
	}
}

func discardFrame(frame.Type, []byte) error { return nil }

// refuse reports an error that occurred before listen.
func (s *socket) refuse(err error) {
	s.out.Send(frame.Failed, failedBody(err))
	s.listen(discardFrame, func(error) {})
}

// close waits until the host has closed the connection or the context has ended.
func (s *socket) close() { s.running.Wait() }
