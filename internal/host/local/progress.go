package local

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// slowDiskRate is the lowest speed, in bytes per second, at which a storage is expected to make a
// file durable. That step cannot report its progress.
const slowDiskRate = 10 << 20

// storageProgress shows whether an attempt is reading or writing snapshots. The
// zero value is ready, and all methods are safe for concurrent use.
type storageProgress struct {
	// transfers counts successful requests and writes.
	transfers atomic.Int64
	// deadlines are those of the running steps that cannot report their progress.
	deadlines activeSet[time.Time]
}

// assume counts a step as progress until end is called, but for at most limit.
func (p *storageProgress) assume(limit time.Duration) (end func()) {
	return p.deadlines.add(time.Now().Add(limit))
}

// assumed reports whether a step that assume has announced is within its limit.
func (p *storageProgress) assumed() bool {
	for _, deadline := range p.deadlines.list() {
		if time.Now().Before(deadline) {
			return true
		}
	}
	return false
}

// assumeSync is assume for making size bytes durable.
func (p *storageProgress) assumeSync(size int64) (end func()) {
	return p.assume(time.Duration(size/slowDiskRate) * time.Second)
}

// count counts a transfer unless it has failed, and returns its error.
func (p *storageProgress) count(err error) error {
	if err == nil {
		p.transfers.Add(1)
	}
	return err
}

// observe returns a storage that passes everything to b and reports to p.
func (p *storageProgress) observe(b storage.Blobs) storage.Blobs {
	return observedBlobs{b, p}
}

type observedBlobs struct {
	storage.Blobs
	progress *storageProgress
}

// Put implements storage.Blobs.
func (b observedBlobs) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	synced := func() {}
	defer func() { synced() }()
	return b.progress.count(b.Blobs.Put(ctx, name, func(w io.Writer) error {
		out := &observedWriter{w: w, progress: b.progress}
		err := write(out)
		synced = b.progress.assumeSync(out.size)
		return err
	}))
}

// GetRange implements storage.Blobs.
func (b observedBlobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	data, err := b.Blobs.GetRange(ctx, name, off, n)
	return data, b.progress.count(err)
}

// Delete implements storage.Blobs.
func (b observedBlobs) Delete(ctx context.Context, name string) error {
	return b.progress.count(b.Blobs.Delete(ctx, name))
}

// ListExcept implements storage.SubdirectorySkipper.
func (b observedBlobs) ListExcept(ctx context.Context, dir, skip string, fn func(name string, size int64) error) error {
	return storage.ListExcept(ctx, b.Blobs, dir, skip, fn)
}

type observedWriter struct {
	w        io.Writer
	progress *storageProgress
	size     int64
}

// Write passes p on in pieces, so that one large write to a slow storage shows progress.
func (w *observedWriter) Write(p []byte) (written int, err error) {
	const piece = 1 << 20
	for written < len(p) && err == nil {
		var n int
		n, err = w.w.Write(p[written:min(written+piece, len(p))])
		written += n
		err = w.progress.count(err)
	}
	w.size += int64(written)
	return written, err
}

// activeSet holds the things that are active at the moment. The zero value is
// ready, and all methods are safe for concurrent use.
type activeSet[T comparable] struct {
	mu     sync.Mutex
	counts map[T]int
}

// add makes v a member until remove is called.
func (s *activeSet[T]) add(v T) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = map[T]int{}
	}
	s.counts[v]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.counts[v]--
		if s.counts[v] == 0 {
			delete(s.counts, v)
		}
	}
}

// list returns the members in no particular order.
func (s *activeSet[T]) list() []T {
	s.mu.Lock()
	defer s.mu.Unlock()
	members := make([]T, 0, len(s.counts))
	for v := range s.counts {
		members = append(members, v)
	}
	return members
}
