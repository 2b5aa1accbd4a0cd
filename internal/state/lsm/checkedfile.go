package lsm

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/storage/localdisk"
)

// fileSum is the size and the CRC32C of the content of a file.
type fileSum struct {
	size int64
	crc  uint32
}

func (s *fileSum) add(p []byte) {
	s.size += int64(len(p))
	s.crc = crc32.Update(s.crc, castagnoli, p)
}

// fileRecord identifies a local file.
type fileRecord struct {
	mask localdisk.Mask
	// hasTrailer is true for a link to the local copy, in which other bytes follow the content.
	hasTrailer bool
	// mu guards sum, because a snapshot reads a manifest while Pebble appends to it.
	mu  sync.Mutex
	sum fileSum
}

func (r *fileRecord) written() fileSum {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sum
}

// describe hides the trailer. Pebble compares the size of a table with its manifest, and finds the footer from it.
func (r *fileRecord) describe(info vfs.FileInfo) vfs.FileInfo {
	if !r.hasTrailer {
		return info
	}
	return sizedInfo{info, min(info.Size(), r.written().size)}
}

// sizedInfo replaces the size of a file.
type sizedInfo struct {
	vfs.FileInfo
	size int64
}

func (i sizedInfo) Size() int64 { return i.size }

// recordingFile appends to a file and to its record.
type recordingFile struct {
	vfs.File
	record *fileRecord
}

func (f *recordingFile) Write(p []byte) (int, error) { return f.add(p, f.File.Write) }

// WriteAt requires that off is the end of the file.
func (f *recordingFile) WriteAt(p []byte, off int64) (int, error) {
	return f.add(p, func(masked []byte) (int, error) {
		n, err := f.File.WriteAt(masked, off)
		off += int64(n)
		return n, err
	})
}

// add passes a masked copy of p to write, in parts.
func (f *recordingFile) add(p []byte, write func([]byte) (int, error)) (total int, err error) {
	buf := writeBuffers.Get().(*[writeBuffer]byte)
	defer writeBuffers.Put(buf)
	r := f.record
	r.mu.Lock()
	defer r.mu.Unlock()
	for part := range slices.Chunk(p, writeBuffer) {
		masked := append(buf[:0], part...)
		r.mask.Apply(masked, r.sum.size)
		n, err := write(masked)
		r.sum.add(part[:n])
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// checkedFile reads a file and compares it with its record.
type checkedFile struct {
	vfs.File
	name   string
	record *fileRecord
	// want describes the written bytes, and got the bytes that Read has returned.
	want, got fileSum
}

func (f *checkedFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, err
	}
	return f.record.describe(info), nil
}

// ReadAt checks only that the bytes exist. The caller must have a checksum for them; see localdisk.Mask.
func (f *checkedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	f.record.mask.Apply(p[:n], off)
	if errors.Is(err, io.EOF) && off+int64(n) < f.want.size {
		return n, fmt.Errorf("local file %s is shorter than the %d bytes that were written: %w", f.name, f.want.size, errUnsafeDir)
	}
	return n, err
}

// Read withholds the last bytes of a file that has changed, so a caller that knows the size also gets the error.
func (f *checkedFile) Read(p []byte) (int, error) {
	left := f.want.size - f.got.size
	if left == 0 {
		return 0, io.EOF
	}
	p = p[:min(int64(len(p)), left)]
	if n, err := f.ReadAt(p, f.got.size); n < len(p) {
		return 0, err
	}
	got := f.got
	got.add(p)
	if got.size == f.want.size && got != f.want {
		return 0, fmt.Errorf("local file %s has changed since it was written: %w", f.name, errUnsafeDir)
	}
	f.got = got
	return len(p), nil
}

// load checks the whole file, closes it, and returns a copy in memory.
func (f *checkedFile) load() (vfs.File, error) {
	content := make([]byte, f.want.size)
	_, err := io.ReadFull(f, content)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return vfs.NewMemFile(content), nil
}
