package storage

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/health"
)

// The names of operations in warnings.
const (
	Reading  = "reading from storage"
	Writing  = "writing to storage"
	Listing  = "listing storage"
	Deleting = "deleting from storage"
)

const (
	// StallAfter is how long an operation may go without progress before that counts
	// as a failed try. The warning follows after health.RetryGrace.
	StallAfter = 3 * time.Second
	// progressChunk is the largest transfer between two reports of progress.
	progressChunk = 256 << 10
)

// Watch reports to the job's health monitor while one operation on a remote storage
// is being retried or hangs. Clients retry and wait internally, so the operation's
// error may come only minutes later. The methods are safe for concurrent use, and a
// nil *Watch ignores them.
type Watch struct {
	retry *health.Retry

	mu       sync.Mutex
	timer    *time.Timer
	address  string
	progress time.Time
	// failed is true from a failed request to the next successful one.
	failed bool
	// paused is true while the operation waits for its caller, not for the server.
	paused  bool
	stopped bool
	// resource is what the operation waits for before its next request, or empty.
	resource string
}

type watchKey struct{}

// StartWatch starts to watch an operation, which must use the returned context and
// call Stop. address names the server until a request has been sent.
func StartWatch(ctx context.Context, operation, address string) (context.Context, *Watch) {
	w := &Watch{retry: health.NewRetry(ctx, operation), address: address, progress: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(StallAfter, w.check)
	return context.WithValue(ctx, watchKey{}, w), w
}

// WatchOf returns the watch of the operation that ctx belongs to, or nil.
func WatchOf(ctx context.Context) *Watch {
	w, _ := ctx.Value(watchKey{}).(*Watch)
	return w
}

// update runs change under the lock, unless the watch has ended.
func (w *Watch) update(change func()) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.stopped {
		change()
	}
}

func (w *Watch) check() {
	w.update(func() {
		idle := time.Since(w.progress)
		if idle < StallAfter {
			w.timer.Reset(StallAfter - idle)
			return
		}
		// During the client's backoff, the failure before it is the better cause.
		switch {
		case w.paused, w.failed:
		case w.resource != "":
			w.retry.Failed(w.address, fmt.Errorf("no progress for %v while waiting for %s", idle.Round(time.Second), w.resource))
		default:
			w.retry.Failed(w.address, fmt.Errorf("no response for %v", idle.Round(time.Second)))
		}
		w.timer.Reset(StallAfter)
	})
}

// Stop ends the watch. From here on the operation's result reports a failure.
func (w *Watch) Stop() {
	w.update(func() {
		w.stopped = true
		w.timer.Stop()
		w.retry.Succeeded()
	})
}

// Failed records a failed request that may be repeated.
func (w *Watch) Failed(cause error) {
	w.update(func() {
		w.failed = true
		w.retry.Failed(w.address, cause)
	})
}

// Succeeded records a successful request.
func (w *Watch) Succeeded() {
	w.update(func() { w.failed = false })
	w.Progress()
}

// Progress records that data has moved. That ends a stall, but not a series of
// failed requests.
func (w *Watch) Progress() {
	w.update(func() {
		w.progress = time.Now()
		if !w.failed {
			w.retry.Succeeded()
		}
	})
}

// WaitingFor names a resource of the process that the operation waits for, as the cause of a stall. An empty name ends
// the wait.
func (w *Watch) WaitingFor(resource string) {
	w.update(func() { w.resource = resource })
}

func (w *Watch) pause(paused bool) {
	w.update(func() { w.paused = paused })
	w.Progress()
}

// Producer wraps the function that Blobs.Put is given. Only the time that it
// spends in Write counts as waiting for the server.
func (w *Watch) Producer(write func(io.Writer) error) func(io.Writer) error {
	return func(to io.Writer) error {
		w.pause(true)
		defer w.pause(false)
		return write(watchedWriter{to, w})
	}
}

type watchedWriter struct {
	to    io.Writer
	watch *Watch
}

func (w watchedWriter) Write(p []byte) (n int, err error) {
	defer w.watch.pause(true)
	for chunk := range slices.Chunk(p, progressChunk) {
		w.watch.pause(false)
		written, err := w.to.Write(chunk)
		n += written
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// Reader returns a reader that records each read of r as progress.
func (w *Watch) Reader(r io.Reader) io.Reader { return watchedReader{r, w} }

type watchedReader struct {
	from  io.Reader
	watch *Watch
}

func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p[:min(len(p), progressChunk)])
	if n > 0 {
		r.watch.Progress()
	}
	return n, err
}
