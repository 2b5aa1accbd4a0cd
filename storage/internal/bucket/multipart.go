package bucket

import (
	"context"
	"strings"
	"sync"
	"unicode"
)

// Multipart sends the requests that write one large blob. The clients' own uploaders allocate their buffers for each
// blob and hold them to its end, 80 MiB for S3, so they cannot take turns within a budget. No method keeps data.
type Multipart interface {
	// PutWhole writes a blob that is smaller than a part. No other method is then called.
	PutWhole(ctx context.Context, data []byte) error
	// Begin precedes the first part.
	Begin(ctx context.Context) error
	// PutPart is called concurrently. The numbers begin at 1.
	PutPart(ctx context.Context, number int, data []byte) error
	// Complete makes the blob visible.
	Complete(ctx context.Context, parts int) error
	// Abort tries to remove the parts after a failure. ctx has already ended.
	Abort(ctx context.Context)
}

// mayBeEscaped reports whether package blob may store a key under another name, which only its own writer knows.
func (b *Blobs) mayBeEscaped(key string) bool {
	return strings.ContainsAny(key, b.Escaped+`\`) || strings.ContainsFunc(key, unicode.IsControl) ||
		strings.Contains(key, "../") || strings.Contains(key, "__0x")
}

// partWriter is the blobWriter of a Multipart. It reserves memory for each part, so a blob of 8 MiB waits for some
// parts of a checkpoint of 10 GB, and not for its end.
type partWriter struct {
	// The cause of ctx is the first failure.
	ctx    context.Context
	fail   context.CancelCauseFunc
	to     Multipart
	budget *budget
	// held has an element for each part that is being filled or sent.
	held     chan struct{}
	requests sync.WaitGroup
	sent     int
	// open is the part that is being filled, or nil.
	open *part
}

type part struct {
	data   []byte
	memory *reservation
}

func newPartWriter(ctx context.Context, to Multipart, b *budget) *partWriter {
	w := &partWriter{to: to, budget: b, held: make(chan struct{}, concurrency)}
	w.ctx, w.fail = context.WithCancelCause(ctx)
	return w
}

func (w *partWriter) Write(p []byte) (written int, _ error) {
	for written < len(p) && w.ctx.Err() == nil {
		if w.open == nil && !w.openPart() {
			break
		}
		w.open.memory.resume()
		n := min(len(p)-written, partSize-len(w.open.data))
		w.open.data = append(w.open.data, p[written:written+n]...)
		written += n
		if len(w.open.data) == partSize {
			w.sendPart()
		} else {
			w.open.memory.pause(n)
		}
	}
	return written, context.Cause(w.ctx)
}

// openPart waits for a buffer. It returns false if ctx ends first.
func (w *partWriter) openPart() bool {
	w.held <- struct{}{} // The requests end with ctx.
	memory, err := w.budget.reserve(w.ctx, 1)
	if err != nil {
		<-w.held
		return false
	}
	w.open = &part{w.budget.buffers.Get().(*[partSize]byte)[:0], memory}
	return true
}

// releasePart does not reuse the buffer after a failure, when the HTTP client may still be reading it.
func (w *partWriter) releasePart(p *part) {
	if w.ctx.Err() == nil {
		w.budget.buffers.Put((*[partSize]byte)(p.data[:partSize]))
	}
	p.memory.giveBack()
	<-w.held
}

// request sends a request unless the upload has failed, and reports whether it has succeeded.
func (w *partWriter) request(send func() error) bool {
	if w.ctx.Err() != nil {
		return false
	}
	err := send()
	if err != nil {
		w.fail(err)
	}
	return err == nil
}

func (w *partWriter) sendPart() {
	p := w.open
	w.open = nil
	if w.sent == 0 && !w.request(func() error { return w.to.Begin(w.ctx) }) {
		w.releasePart(p)
		return
	}
	w.sent++
	number := w.sent
	w.requests.Go(func() {
		defer w.releasePart(p)
		w.request(func() error { return w.to.PutPart(w.ctx, number, p.data) })
	})
}

func (w *partWriter) Close() error {
	defer w.fail(nil)
	if w.open != nil {
		w.open.memory.resume()
		if w.sent == 0 {
			return w.sendWhole()
		}
		w.sendPart()
	}
	w.requests.Wait()
	if w.request(func() error { return w.to.Complete(w.ctx, w.sent) }) {
		return nil
	}
	if w.sent > 0 {
		w.to.Abort(w.ctx)
	}
	return context.Cause(w.ctx)
}

func (w *partWriter) sendWhole() error {
	defer w.releasePart(w.open)
	if w.request(func() error { return w.to.PutWhole(w.ctx, w.open.data) }) {
		return nil
	}
	return context.Cause(w.ctx)
}
