package filesink

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/storage"
)

const (
	// copyBytes limits the pieces that the copy of one file holds, and copyBudget the pieces of all copies.
	copyBytes  = 2 * pieceBytes
	copyBudget = 2 * copyBytes
	// pieceRequests limits the reads and deletions of pieces that all files of a store have in flight.
	pieceRequests = concurrentFiles
)

// piece is a part of the staged data of a file.
type piece struct {
	name string
	size int64
	// data is nil unless the piece has been read.
	data []byte
}

func pieceName(dir string, end int64) string {
	return fmt.Sprintf("%s/_%020d%s", dir, end, pieceSuffix)
}

// listPieces returns the pieces that hold the first f.Length bytes, or errMissing.
func listPieces(ctx context.Context, b storage.Blobs, f *fileState) (pieces []piece, _ error) {
	dir := f.stagedName(dataSuffix)
	var end int64
	err := b.List(ctx, dir, func(name string, size int64) error {
		if end < f.Length && name == pieceName(dir, end+size) {
			pieces, end = append(pieces, piece{name: name, size: size}), end+size
		}
		return nil
	})
	if err == nil && end != f.Length {
		return nil, errMissing
	}
	return pieces, err
}

// findPieces is like listPieces. A small file from one checkpoint usually has one piece, and then
// needs no listing.
func (s *blobStore) findPieces(ctx context.Context, b storage.Blobs, f *fileState) ([]piece, error) {
	if f.Previous == 0 && f.Length > 0 && f.Length <= pieceBytes {
		only := piece{name: pieceName(f.stagedName(dataSuffix), f.Length), size: f.Length}
		var err error
		if only.data, err = s.readPiece(ctx, b, only); err != nil || int64(len(only.data)) == f.Length {
			return []piece{only}, err
		}
	}
	return listPieces(ctx, b, f)
}

func (s *blobStore) readPiece(ctx context.Context, b storage.Blobs, p piece) ([]byte, error) {
	if p.data != nil {
		return p.data, nil
	}
	err := s.requests.Do(ctx, 1, func() (err error) {
		p.data, err = b.Get(ctx, p.name)
		return err
	})
	if errors.Is(err, storage.ErrNotFound) {
		return nil, errMissing
	}
	return p.data, err
}

func (s *blobStore) checkStaged(ctx context.Context, f *fileState, quick bool) error {
	if quick {
		_, err := s.size(ctx, pieceName(f.stagedName(dataSuffix), f.Length))
		return err
	}
	return s.retry(ctx, func(b storage.Dated) error {
		_, err := listPieces(ctx, b, f)
		return err
	})
}

func (s *blobStore) place(ctx context.Context, f *fileState) (size int64, pieces []string, err error) {
	furthest := 0
	progress := func(copied int) {
		if copied > furthest { // A piece that a failed try has already copied is not progress.
			furthest = copied
			connector.ReportProgress(ctx)
		}
	}
	err = s.retry(ctx, func(b storage.Dated) (err error) {
		if size, _, err = b.Stat(f.finalContext(ctx), f.finalName()); !errors.Is(err, storage.ErrNotFound) {
			return err
		}
		size = f.Length
		return s.copying.Do(ctx, int(min(size/minPieceBytes+1, copyBytes/minPieceBytes)), func() (err error) {
			pieces, err = s.copyPieces(ctx, b, f, progress)
			return err
		})
	})
	return size, pieces, err
}

// copyPieces writes the final file, and returns the names of its pieces.
func (s *blobStore) copyPieces(ctx context.Context, b storage.Blobs, f *fileState, progress func(copied int)) (names []string, _ error) {
	pieces, err := s.findPieces(ctx, b, f)
	if err != nil {
		return nil, err
	}
	window := concurrent.Window[piece]{Items: pieceRequests, Bytes: copyBytes, Size: func(p piece) int64 { return p.size }}
	read := func(ctx context.Context, p piece) ([]byte, error) { return s.readPiece(ctx, b, p) }
	err = b.Put(f.finalContext(ctx), f.finalName(), func(w io.Writer) error {
		return concurrent.InOrder(ctx, window, pieces, read, func(p piece, data []byte, err error) error {
			if err != nil {
				return err
			}
			names = append(names, p.name)
			progress(len(names))
			_, err = w.Write(data)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

func (s *blobStore) removeStaged(ctx context.Context, f *fileState, pieces []string) error {
	if pieces == nil {
		dir := f.stagedName(dataSuffix)
		names, err := s.list(ctx, dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			pieces = append(pieces, dir+"/"+name)
		}
	}
	return concurrent.Each(ctx, pieceRequests, pieces, s.remove)
}
