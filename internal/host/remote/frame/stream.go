package frame

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
)

const (
	// MaxBody is the size limit of a body, in bytes.
	MaxBody = 1 << 30
	// keptBuffer is the size up to which a buffer is reused.
	keptBuffer = 4 << 20
	// readStep bounds the memory that a length can claim before its bytes have arrived.
	readStep = 1 << 20
)

// Reader reads frames. It is not safe for concurrent use.
type Reader struct {
	in   *bufio.Reader
	body []byte
}

// NewReader returns a reader of r.
func NewReader(r io.Reader) *Reader { return &Reader{in: bufio.NewReaderSize(r, 256<<10)} }

// Next reads a frame. The body is valid until the next call. The error is io.EOF if the stream ends
// between two frames.
func (r *Reader) Next() (Type, []byte, error) {
	head, err := r.in.Peek(5)
	if err != nil {
		if len(head) > 0 {
			err = unexpectedEOF(err)
		}
		return 0, nil, err
	}
	size, t := int64(binary.BigEndian.Uint32(head))-1, Type(head[4])
	if size < 0 || size > MaxBody {
		return 0, nil, fmt.Errorf("%w: its body has %d bytes", ErrMalformed, size)
	}
	_, _ = r.in.Discard(5) // The bytes are buffered.
	body, err := r.read(int(size))
	return t, body, unexpectedEOF(err)
}

func (r *Reader) read(size int) ([]byte, error) {
	if size <= r.in.Size() {
		body, err := r.in.Peek(size)
		_, _ = r.in.Discard(len(body)) // The bytes are buffered.
		return body, err
	}
	body := r.body[:0]
	for len(body) < size {
		have, more := len(body), min(size-len(body), readStep)
		body = slices.Grow(body, more)[:have+more]
		if _, err := io.ReadFull(r.in, body[have:]); err != nil {
			return nil, err
		}
	}
	if cap(body) <= keptBuffer {
		r.body = body
	}
	return body, nil
}

func unexpectedEOF(err error) error {
	if err == io.EOF { //nolint:errorlint // A reader returns io.EOF itself.
		return io.ErrUnexpectedEOF
	}
	return err
}

// Writer queues frames and writes them on the goroutine of Run. It is safe for concurrent use. The
// queue has no limit of its own: credit bounds the elements in it.
type Writer struct {
	out  io.Writer
	wake chan struct{}

	mu     sync.Mutex
	queue  []byte
	closed bool
}

// NewWriter returns a writer to w.
func NewWriter(w io.Writer) *Writer { return &Writer{out: w, wake: make(chan struct{}, 1)} }

// Send copies a frame into the queue. It does not block. After Close or a failed write it does nothing.
func (w *Writer) Send(t Type, body []byte) {
	w.mu.Lock()
	if !w.closed {
		w.queue = binary.BigEndian.AppendUint32(w.queue, uint32(len(body)+1))
		w.queue = append(append(w.queue, byte(t)), body...)
	}
	w.mu.Unlock()
	w.signal()
}

// Close makes Run return when it has written the queued frames. It does not close the stream.
func (w *Writer) Close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.signal()
}

func (w *Writer) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Run writes frames until Close is called or a write fails.
func (w *Writer) Run() error {
	defer w.Close()
	var spare []byte
	for {
		<-w.wake
		w.mu.Lock()
		batch, closed := w.queue, w.closed
		w.queue = spare[:0]
		w.mu.Unlock()
		if len(batch) > 0 {
			if _, err := w.out.Write(batch); err != nil {
				return err
			}
		}
		if closed {
			return nil
		}
		if spare = batch; cap(spare) > keptBuffer {
			spare = nil
		}
	}
}
