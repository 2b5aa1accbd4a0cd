package file

import (
	"context"
	"io"
	"os"
	"sync"
	"sync/atomic"
)

// pinned is a storage for reading one version of one file. Its readers fail before they return a byte of another version,
// so that no record consists of both. For a custom storage, only the fetcher compares versions, before and after a split.
type pinned struct {
	Storage
	file Info
	// changed is set once a read has found another version. A format may report that as another error.
	changed atomic.Pointer[ChangedError]

	// mu guards tag, which is the version of the first response of a bucket. It is set once it is known to belong to file.
	mu  sync.Mutex
	tag string
}

func pin(s Storage, f Info) *pinned { return &pinned{Storage: s, file: f} }

func (p *pinned) Open(ctx context.Context, path string, offset int64) (io.ReadCloser, error) {
	switch s := p.Storage.(type) {
	case *remoteStorage:
		return p.openRemote(ctx, s, offset), nil
	case local:
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		if _, err := seekTo(f, offset); err != nil {
			return nil, err
		}
		return pinnedFile{f, p}, nil
	}
	return p.Storage.Open(ctx, path, offset)
}

func (p *pinned) fail(now Info) error {
	changed := &ChangedError{p.file, now}
	p.changed.Store(changed)
	return changed
}

func (p *pinned) openRemote(ctx context.Context, s *remoteStorage, offset int64) io.ReadCloser {
	return newBlob(ctx, p.file.Size, min(offset, p.file.Size), func(ctx context.Context, off, n int64) ([]byte, error) {
		data, tag, err := s.getRange(ctx, p.file.Path, off, n)
		if err == nil {
			err = p.checkResponse(ctx, tag)
		}
		if err != nil {
			return nil, err
		}
		return data, nil
	})
}

// checkResponse returns an error unless a response has the version of the file. tag is empty if the storage has no tags.
// A file that is still unchanged after a response was unchanged during it, and so was it for all responses with that tag.
func (p *pinned) checkResponse(ctx context.Context, tag string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if tag != "" && tag == p.tag {
		return nil
	}
	now, err := p.Stat(ctx, p.file.Path)
	if err != nil {
		return err
	}
	if p.tag != "" || !sameVersion(now, p.file) {
		return p.fail(now)
	}
	p.tag = tag
	return nil
}

// pinnedFile is a local file that checks its version after each read. It describes the open file, so a file that is
// deleted, or replaced by a rename, can be read to its end.
type pinnedFile struct {
	file *os.File
	pin  *pinned
}

func (f pinnedFile) Read(b []byte) (int, error)              { return f.checked(f.file.Read(b)) }
func (f pinnedFile) ReadAt(b []byte, off int64) (int, error) { return f.checked(f.file.ReadAt(b, off)) }
func (f pinnedFile) Close() error                            { return f.file.Close() }

// checked returns the results of a read, unless the file has changed.
func (f pinnedFile) checked(n int, readErr error) (int, error) {
	st, err := f.file.Stat()
	if err != nil {
		return 0, err
	}
	if now := info(f.pin.file.Path, st); !sameVersion(now, f.pin.file) {
		return 0, f.pin.fail(now)
	}
	return n, readErr
}
