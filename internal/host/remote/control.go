package remote

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/state"
)

// pieceSize keeps a Control frame well below the 10 MiB that Flink's RPC accepts.
const pieceSize = 1 << 20

// address names a subtask in frames.
type address struct{ stage, subtask int64 }

// controlWriter sends the messages of one direction between the master and a subtask. After the
// address, a frame has the number of the piece, whether it is the last of its message, and the piece.
// It is safe for concurrent use.
type controlWriter struct {
	out *frame.Writer
	to  address

	mu   sync.Mutex
	next int64
}

// send queues a command or a report.
func (w *controlWriter) send(message any) {
	data, err := json.Marshal(message)
	if err != nil {
		w.out.Send(frame.Failed, failedBody(fmt.Errorf("encode a control message: %w", err)))
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(data) > 0 {
		n := min(len(data), pieceSize)
		head := frame.Body{}.Int(w.to.stage).Int(w.to.subtask).Int(w.next).Bool(n == len(data))
		w.out.Send(frame.Control, append(head, data[:n]...))
		w.next, data = w.next+1, data[n:]
	}
}

// controlReader joins the pieces of a controlWriter. The zero value is ready for use by one goroutine.
type controlReader struct {
	next    int64
	pending []byte
}

// receive takes the fields of a frame after its address. If they complete a message, it decodes the
// message into out and returns true.
func (r *controlReader) receive(f *frame.Fields, out any) (bool, error) {
	number, last := f.Int(), f.Bool()
	if err := f.Err(); err != nil {
		return false, err
	}
	if number != r.next {
		return false, fmt.Errorf("the host has lost or reordered a control message: got number %d instead of %d", number, r.next)
	}
	r.next++
	r.pending = append(r.pending, f.Rest()...)
	if !last {
		return false, nil
	}
	data := r.pending
	r.pending = nil
	if err := json.Unmarshal(data, out); err != nil {
		return false, fmt.Errorf("decode a control message: %w", err)
	}
	return true, nil
}

// isFatal reports whether the next attempt would fail in the same way, or needs a decision by the user.
func isFatal(err error) bool { return recovery.Fatal(err) || errors.Is(err, state.ErrIncompatible) }

func newFailure(id int64, err error) *failure {
	return &failure{ID: id, Message: redact.Message(err.Error()), Fatal: isFatal(err)}
}

func failedBody(err error) frame.Body {
	f := newFailure(0, err)
	return frame.Body{}.Bool(f.Fatal).Text(f.Message)
}
