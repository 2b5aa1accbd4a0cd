package filesink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
	"github.com/weirstream/weir/internal/base/concurrent"
	blobs "github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

const (
	minRetryPause = 20 * time.Millisecond
	maxRetryPause = 5 * time.Second
)

// blobStore is a directory of a storage whose blobs are immutable. The staged data of a file is a
// directory of pieces, each of which is named after the offset of its end.
type blobStore struct {
	to      Destination
	opener  *location.Opener
	buffers buffers
	// copying enforces copyBudget in units of minPieceBytes, and requests enforces pieceRequests.
	copying, requests *concurrent.Budget
}

func newBlobStore(to Destination) *blobStore {
	opener := location.NewOpener(to.scheme)
	opener.WorldReadable = true // Like local output, files in HDFS follow the umask.
	return &blobStore{to: to, opener: opener, copying: concurrent.NewBudget(copyBudget / minPieceBytes), requests: concurrent.NewBudget(pieceRequests)}
}

func (s *blobStore) String() string { return s.to.name }
func (s *blobStore) Close() error   { return s.opener.Close() }

// retry calls try until it succeeds or fails permanently, or ctx ends.
func (s *blobStore) retry(ctx context.Context, try func(storage.Dated) error) error {
	loop := retry.Loop{Operation: "accessing the storage of the file sink", Address: s.to.name, First: minRetryPause, Limit: maxRetryPause}
	return loop.Do(ctx, func(*connector.Retry) (bool, error) {
		b, err := s.open(ctx)
		if err == nil {
			if err = try(b); errors.Is(err, storage.ErrNotFound) {
				return true, fmt.Errorf("%w: %w", errMissing, err)
			}
		}
		switch {
		case err == nil:
			connector.ReportProgress(ctx)
		case errors.Is(err, errMissing):
			return true, err
		case errors.Is(err, storage.ErrFatal), errors.Is(err, blobs.ErrName), errors.Is(err, connector.ErrFatal):
			return true, connector.Fatal(err)
		}
		return false, err
	})
}

func (s *blobStore) open(ctx context.Context) (storage.Dated, error) {
	b, err := s.opener.Open(ctx, s.to.url)
	if err != nil {
		return nil, err
	}
	dated, ok := b.(storage.Dated)
	if !ok {
		return nil, connector.Fatal(fmt.Errorf("the file sink cannot write to %s; its storage must implement storage.Dated", s))
	}
	return dated, nil
}

func (s *blobStore) create(ctx context.Context, f *fileState) (stagedData, error) {
	return &blobData{ctx: ctx, store: s, dir: f.stagedName(dataSuffix)}, nil
}

func (s *blobStore) size(ctx context.Context, name string) (size int64, err error) {
	err = s.retry(ctx, func(b storage.Dated) (err error) {
		size, _, err = b.Stat(ctx, name)
		return err
	})
	return size, err
}

func (s *blobStore) put(ctx context.Context, name string, data []byte) error {
	return s.putChunks(ctx, name, [][]byte{data})
}

func (s *blobStore) putBeside(ctx context.Context, _ *fileState, name string, data []byte) error {
	return s.put(ctx, name, data)
}

func (s *blobStore) touch(ctx context.Context, name string) error { return s.put(ctx, name, nil) }

func (s *blobStore) putChunks(ctx context.Context, name string, chunks [][]byte) error {
	return s.retry(ctx, func(b storage.Dated) error {
		return b.Put(ctx, name, func(w io.Writer) error {
			for _, chunk := range chunks {
				if _, err := w.Write(chunk); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

func (s *blobStore) get(ctx context.Context, name string) (data []byte, err error) {
	err = s.retry(ctx, func(b storage.Dated) (err error) {
		data, err = b.Get(ctx, name)
		return err
	})
	return data, err
}

func (s *blobStore) list(ctx context.Context, dir string) (names []string, err error) {
	err = s.retry(ctx, func(b storage.Dated) error {
		names = nil
		return b.List(ctx, dir, func(name string, _ int64) error {
			names = append(names, strings.TrimPrefix(name, dir+"/"))
			return nil
		})
	})
	return names, err
}

func (s *blobStore) remove(ctx context.Context, name string) error {
	return s.retry(ctx, func(b storage.Dated) error {
		return s.requests.Do(ctx, 1, func() error { return b.Delete(ctx, name) })
	})
}
