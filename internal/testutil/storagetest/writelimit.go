package storagetest

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// WriteLimited wraps a storage and imitates Google Cloud Storage without its tolerance of bursts. Each
// write and each deletion blocks its name for a further storage.RewritePause, and a write to a
// blocked name fails.
type WriteLimited struct {
	storage.Blobs
	mu           sync.Mutex
	blockedUntil map[string]time.Time
}

// LimitsRewrites implements storage.RewriteLimiter.
func (*WriteLimited) LimitsRewrites() bool { return true }

func (l *WriteLimited) admit(name string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.blockedUntil == nil {
		l.blockedUntil = map[string]time.Time{}
	}
	wait := max(time.Until(l.blockedUntil[name]), 0)
	l.blockedUntil[name] = time.Now().Add(wait + storage.RewritePause)
	if wait > 0 {
		return fmt.Errorf("too many writes to %s", name)
	}
	return nil
}

// Put implements storage.Blobs.
func (l *WriteLimited) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := l.admit(name); err != nil {
		return err
	}
	return l.Blobs.Put(ctx, name, write)
}

// PutIfAbsent implements storage.Blobs.
func (l *WriteLimited) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	if err := l.admit(name); err != nil {
		return err
	}
	return l.Blobs.PutIfAbsent(ctx, name, data)
}

// Delete implements storage.Blobs.
func (l *WriteLimited) Delete(ctx context.Context, name string) error {
	_ = l.admit(name) // A deletion never fails.
	return l.Blobs.Delete(ctx, name)
}
