package filesink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
	blobs "github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

const (
	// pieceBytes is the size from which buffered data is uploaded as a piece.
	pieceBytes = 8 << 20
	// While all files of a store buffer more than uploadBudget, pieces of minPieceBytes are uploaded.
	uploadBudget  = 32 << 20
	minPieceBytes = 256 << 10

	minRetryPause = 20 * time.Millisecond
	maxRetryPause = 5 * time.Second
)

// blobStore is a directory of a storage whose blobs are immutable. The staged data of a file is a
// directory of pieces, each of which is named after the offset of its end.
type blobStore struct {
	to     Destination
	opener *location.Opener
	// buffered is the number of bytes that all files hold in memory.
	buffered int64
}

func newBlobStore(to Destination) *blobStore {
	opener := location.NewOpener(to.scheme)
	opener.WorldReadable = true // Like local output, files in HDFS follow the umask.
	return &blobStore{to: to, opener: opener}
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

func pieceName(dir string, end int64) string {
	return fmt.Sprintf("%s/_%020d%s", dir, end, pieceSuffix)
}

// pieces returns the names of the pieces that hold the first f.Length bytes, or errMissing.
func pieces(ctx context.Context, b storage.Blobs, f *fileState) (names []string, _ error) {
	dir := f.stagedName(dataSuffix)
	var end int64
	err := b.List(ctx, dir, func(name string, size int64) error {
		if end < f.Length && name == pieceName(dir, end+size) {
			names, end = append(names, name), end+size
		}
		return nil
	})
	if err == nil && end != f.Length {
		return nil, errMissing
	}
	return names, err
}

func (s *blobStore) checkStaged(ctx context.Context, f *fileState, quick bool) error {
	if quick {
		_, err := s.size(ctx, pieceName(f.stagedName(dataSuffix), f.Length))
		return err
	}
	return s.retry(ctx, func(b storage.Dated) error {
		_, err := pieces(ctx, b, f)
		return err
	})
}

func (s *blobStore) place(ctx context.Context, f *fileState) (size int64, err error) {
	err = s.retry(ctx, func(b storage.Dated) (err error) {
		if size, _, err = b.Stat(ctx, f.finalName()); !errors.Is(err, storage.ErrNotFound) {
			return err
		}
		names, err := pieces(ctx, b, f)
		if err != nil {
			return err
		}
		size = f.Length
		return b.Put(ctx, f.finalName(), func(w io.Writer) error {
			for _, name := range names {
				piece, err := b.Get(ctx, name)
				if errors.Is(err, storage.ErrNotFound) {
					return errMissing
				}
				if err != nil {
					return err
				}
				if _, err := w.Write(piece); err != nil {
					return err
				}
			}
			return nil
		})
	})
	return size, err
}

func (s *blobStore) removeStaged(ctx context.Context, f *fileState) error {
	dir := f.stagedName(dataSuffix)
	names, err := s.list(ctx, dir)
	for i := 0; i < len(names) && err == nil; i++ {
		err = s.remove(ctx, dir+"/"+names[i])
	}
	return err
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
	return s.retry(ctx, func(b storage.Dated) error { return b.Delete(ctx, name) })
}

// blobData buffers the bytes of a file and uploads them as pieces.
type blobData struct {
	ctx   context.Context
	store *blobStore
	dir   string
	// chunks holds the buffered bytes, which follow the uploaded bytes.
	chunks             [][]byte
	uploaded, buffered int64
}

func (d *blobData) Write(p []byte) (int, error) {
	for n := 0; n < len(p); {
		chunk := p[n:min(len(p), n+int(pieceBytes-d.buffered))]
		d.chunks = append(d.chunks, bytes.Clone(chunk))
		d.buffered += int64(len(chunk))
		d.store.buffered += int64(len(chunk))
		if d.buffered >= pieceBytes || d.buffered >= minPieceBytes && d.store.buffered > uploadBudget {
			if err := d.sync(); err != nil {
				return n, err
			}
		}
		n += len(chunk)
	}
	return len(p), nil
}

func (d *blobData) sync() error {
	if d.buffered == 0 {
		return nil
	}
	if err := d.store.putChunks(d.ctx, pieceName(d.dir, d.uploaded+d.buffered), d.chunks); err != nil {
		return err
	}
	d.uploaded += d.buffered
	return d.close()
}

func (d *blobData) close() error {
	d.store.buffered -= d.buffered
	d.chunks, d.buffered = nil, 0
	return nil
}
