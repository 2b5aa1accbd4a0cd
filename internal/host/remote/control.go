package remote

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/state"
)

// pieceSize keeps a Control frame well below the 10 MiB that Flink's RPC accepts.
const pieceSize = 1 << 20

// linger is the time for which a message about a checkpoint waits for those of the other stages of its vertex.
// Each frame costs the host a remote call.
const linger = 50 * time.Millisecond

// address names a task of the host in frames.
type address struct{ vertex, subtask int64 }

// controlWriter sends the messages of one direction between the master and a task, in lists. After the
// address, a frame has the number of the piece, whether it is the last of its list, and the piece.
// It is safe for concurrent use. Its owner must call flush last, which stops the timer.
type controlWriter struct {
	out     *frame.Writer
	to      address
	lingers bool

	mu   sync.Mutex
	next int64
	// pending has the unsent messages, each as JSON followed by its packs. timer is nil unless they linger.
	pending frame.Body
	timer   *time.Timer
}

func newControlWriter(out *frame.Writer, layout *graph.Layout, to address) *controlWriter {
	return &controlWriter{out: out, to: to, lingers: layout.Shared}
}

// send queues a command or a report.
func (w *controlWriter) send(message any) { w.add(message, false) }

// sendSoon is like send, but in a shared vertex the message lingers.
func (w *controlWriter) sendSoon(message any) { w.add(message, w.lingers) }

func (w *controlWriter) add(message any, lingers bool) {
	message, packed := withoutPacks(message)
	data, err := json.Marshal(message)
	if err != nil {
		w.out.Send(frame.Failed, failedBody(fmt.Errorf("encode a control message: %w", err)))
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = appendPacks(w.pending.Bytes(data), packed)
	if !lingers {
		w.flushLocked()
	} else if w.timer == nil {
		w.timer = time.AfterFunc(linger, w.flush)
	}
}

// flush sends the messages that linger.
func (w *controlWriter) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flushLocked()
}

func (w *controlWriter) flushLocked() {
	if len(w.pending) == 0 {
		return
	}
	if w.timer != nil {
		w.timer.Stop()
	}
	data := w.pending
	w.pending, w.timer = nil, nil
	for len(data) > 0 {
		n := min(len(data), pieceSize)
		head := frame.Body{}.Int(w.to.vertex).Int(w.to.subtask).Int(w.next).Bool(n == len(data))
		w.out.Send(frame.Control, append(head, data[:n]...))
		w.next, data = w.next+1, data[n:]
	}
}

// controlReader joins the pieces of a controlWriter. The zero value is ready for use by one goroutine.
type controlReader struct {
	next    int64
	pending []byte
}

// receiveEach takes the fields of a frame after its address. If they complete a list, it calls handle
// with each message.
func receiveEach[M any](r *controlReader, f *frame.Fields, handle func(*M) error) error {
	number, last := f.Int(), f.Bool()
	if err := f.Err(); err != nil {
		return err
	}
	if number != r.next {
		return fmt.Errorf("the host has lost or reordered a control message: got number %d instead of %d", number, r.next)
	}
	r.next++
	r.pending = append(r.pending, f.Rest()...)
	if !last {
		return nil
	}
	list := frame.Parse(r.pending)
	r.pending = nil
	for len(list.Rest()) > 0 {
		message := new(M)
		if err := cmp.Or(json.Unmarshal(list.Bytes(), message), readPacks(list, message)); err != nil {
			return fmt.Errorf("decode a control message: %w", err)
		}
		if err := handle(message); err != nil {
			return err
		}
	}
	return nil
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
