package lsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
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
	mask mask
	// mu guards sum, because a snapshot reads a manifest while Pebble appends to it.
	mu  sync.Mutex
	sum fileSum
}

func (r *fileRecord) written() fileSum {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sum
}

// mask is a random number for each file, with which every 8 bytes on the disk are XORed. A read of one block of 4 KiB
// cannot check the sum of a table of 16 MiB, and Pebble's checksum of the block would accept a block of any other
// table. With the wrong mask, such a block fails that checksum.
type mask uint64

// apply masks or unmasks p, which is at offset off of the file.
func (m mask) apply(p []byte, off int64) {
	word := bits.RotateLeft64(uint64(m), -8*int(off%8))
	xor := func(b []byte) { binary.LittleEndian.PutUint64(b, binary.LittleEndian.Uint64(b)^word) }
	for ; len(p) >= 32; p = p[32:] {
		xor(p[0:8])
		xor(p[8:16])
		xor(p[16:24])
		xor(p[24:32])
	}
	for i := range p {
		p[i] ^= byte(word >> (8 * (i % 8)))
	}
}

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
		r.mask.apply(masked, r.sum.size)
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
	name string
	mask mask
	// want describes the written bytes, and got the bytes that Read has returned.
	want, got fileSum
}

// ReadAt checks only that the bytes exist. The caller must have a checksum for them; see mask.
func (f *checkedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	f.mask.apply(p[:n], off)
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
