package snapshot

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"path"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/storage"
)

// A pass over whole files holds at most 32 MiB: the current chunks of the files, and the chunks that follow them. At
// 40 ms per request, that is enough for 800 MB/s.
const (
	passBytes = 32 << 20
	// passCurrent is the part for the current chunks, unless passFiles chunks need more.
	passCurrent = 8 << 20
	// A pass reads at least passFiles files at once, so that one is read while another is written or opened.
	passFiles = 2
	// passUnit divides passCurrent among as many small files as a storage takes requests.
	passUnit = passCurrent / storage.MaxRequests
)

// withBulkReadAhead adds a budget of at most the given bytes to ctx, in the chunks that suit blobs.
func withBulkReadAhead(ctx context.Context, blobs storage.Blobs, bytes int64) context.Context {
	chunkBytes := storage.BulkChunkBytes(blobs)
	return storage.WithReadAhead(ctx, storage.NewReadAheadOf(bytes/chunkBytes, chunkBytes))
}

// ReadFile passes a file of any format to use, in chunks of storage.ChunkBytesOf(ctx), and then compares its checksum.
// name and want are as in OpenFile. use must not change the chunks, and its error is returned unchanged.
func ReadFile(ctx context.Context, blobs storage.Blobs, name string, want File, use func([]byte) error) error {
	f := &FileReader{blobs: blobs, name: name, want: want}
	cursor := storage.NewCursor(ctx, blobs, want.storedAt(name))
	defer cursor.Close()
	var crc uint32
	chunkBytes := storage.ChunkBytesOf(ctx)
	for off, end := want.Offset, want.Offset+want.Size; off < end; off += chunkBytes {
		chunk, err := cursor.Read(off, min(chunkBytes, end-off), end)
		if err != nil {
			return f.wrap(markTruncated(err))
		}
		crc = crc32.Update(crc, castagnoli, chunk)
		if err := use(chunk); err != nil {
			return err
		}
	}
	if crc != want.CRC {
		return f.wrap(fmt.Errorf("%w: CRC32C %08x, _metadata says %08x", ErrChecksum, crc, want.CRC))
	}
	return nil
}

// VerifyFile is like FileReader.Verify, but accepts a file of any format. It calls read with the
// number of bytes of each read, to report progress.
func VerifyFile(ctx context.Context, blobs storage.Blobs, name string, want File, read func(n int64)) error {
	ctx = withBulkReadAhead(ctx, blobs, passCurrent)
	err := ReadFile(ctx, blobs, name, want, func(chunk []byte) error {
		read(int64(len(chunk)))
		return nil
	})
	if err != nil || want.Pack != "" { // In a pack, other files may follow.
		return err
	}
	if _, err := blobs.GetRange(ctx, name, want.Size, 1); err == nil {
		f := &FileReader{blobs: blobs, name: name, want: want}
		return f.wrap(malformed("the file is longer than the %d bytes that _metadata lists", want.Size))
	}
	return nil
}

// Verify reads every data file of a snapshot, and returns the joined errors of all corrupt or unreadable files. m is
// the result of Load.
func Verify(ctx context.Context, blobs storage.Blobs, dir string, m *Metadata) error {
	return VerifyEach(ctx, blobs, dir, m, m.Files, func(ctx context.Context, name string, f File) error {
		return VerifyFile(ctx, blobs, name, f, func(int64) {})
	})
}

// VerifyEach is like Verify for some of the files of m, but leaves the checksums to concurrent calls of read. It uses
// blobs only for the header and the footer of a file that read has accepted.
func VerifyEach(ctx context.Context, blobs storage.Blobs, dir string, m *Metadata, files []File,
	read func(ctx context.Context, name string, f File) error,
) error {
	native := m.nativeFiles()
	verify := func(ctx context.Context, f File) error {
		// Verify the checksum first, because a corrupt file can claim any footer size.
		name := path.Join(Dir(dir), f.Name)
		if err := read(ctx, name, f); err != nil || native[f.Name] || f.IsList() {
			return err
		}
		_, err := OpenFile(ctx, blobs, name, f)
		return err
	}
	indexes := make([]int, len(files))
	for i := range indexes {
		indexes[i] = i
	}
	current := max(passCurrent, passFiles*storage.BulkChunkBytes(blobs))
	ctx = withBulkReadAhead(ctx, blobs, passBytes-current)
	// The files end in any order, so a table of 128 MB does not hold back the smaller ones that follow it.
	errs, budget := make([]error, len(files)), concurrent.NewBudget(int(current/passUnit))
	ended := concurrent.Each(ctx, storage.Concurrency(blobs), indexes, func(ctx context.Context, i int) error {
		units := (min(files[i].Size, storage.ChunkBytesOf(ctx)) + passUnit - 1) / passUnit
		err := budget.Do(ctx, int(units), func() error { return verify(ctx, files[i]) })
		if ctx.Err() != nil {
			return err // The remaining files would repeat it.
		}
		errs[i] = err
		return nil
	})
	return errors.Join(append(errs, ended)...)
}
