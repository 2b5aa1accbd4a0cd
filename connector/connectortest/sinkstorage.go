package connectortest

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/weirstream/weir/storage"
)

var errCrashed = errors.New("connectortest: the attempt has crashed")

// attemptStorage is the sink's storage as one attempt sees it.
type attemptStorage struct {
	mu    sync.Mutex
	blobs storage.Blobs
	// If crash is not nil, it is called for each write after the next writesLeft writes.
	crash      func()
	writesLeft int
}

// crashAfter lets n more writes succeed. Each later write calls crash and fails.
func (s *attemptStorage) crashAfter(n int, crash func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writesLeft, s.crash = n, crash
}

// freeze replaces the storage with a private copy. The attempt then behaves like a process that had
// read everything it needs before it was paused.
func (s *attemptStorage) freeze(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	shared, frozen := s.blobs, NewStorage()
	s.blobs = frozen
	return shared.List(ctx, "", func(name string, _ int64) error {
		data, err := shared.Get(ctx, name)
		if errors.Is(err, storage.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		return frozen.PutIfAbsent(ctx, name, data)
	})
}

func (s *attemptStorage) current() storage.Blobs {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.blobs
}

// admitWrite returns an error if the attempt crashes before this write.
func (s *attemptStorage) admitWrite() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.crash != nil && s.writesLeft <= 0 {
		s.crash()
		return errCrashed
	}
	s.writesLeft--
	return nil
}

func (s *attemptStorage) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := s.admitWrite(); err != nil {
		return err
	}
	return s.current().Put(ctx, name, write)
}

func (s *attemptStorage) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	if err := s.admitWrite(); err != nil {
		return err
	}
	return s.current().PutIfAbsent(ctx, name, data)
}

func (s *attemptStorage) Delete(ctx context.Context, name string) error {
	if err := s.admitWrite(); err != nil {
		return err
	}
	return s.current().Delete(ctx, name)
}

func (s *attemptStorage) Get(ctx context.Context, name string) ([]byte, error) {
	return s.current().Get(ctx, name)
}

func (s *attemptStorage) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	return s.current().GetRange(ctx, name, off, n)
}

func (s *attemptStorage) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	return s.current().List(ctx, prefix, fn)
}

func (s *attemptStorage) String() string { return s.current().String() }
