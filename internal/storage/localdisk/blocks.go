package localdisk

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
)

// SumSize is the size of an entry in a table of checksums.
const SumSize = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrChanged means that a file no longer has the bytes that were written.
var ErrChanged = errors.New("its content has changed")

// Blocks divides a content into blocks of this many bytes. The table of a content has the CRC32C of its first 0, 1,
// 2, ... blocks in little-endian order. A block is intact if it leads from one entry to the next, and the last entry is
// the checksum of the whole content.
type Blocks int64

func (b Blocks) count(size int64) int64 { return (size + int64(b) - 1) / int64(b) }

// TableSize returns the size of the table for a content of the given size.
func (b Blocks) TableSize(size int64) int64 { return (b.count(size) + 1) * SumSize }

// Read returns n bytes at offset off of a content of the given size. The range must lie within the content.
func (b Blocks) Read(content, table io.ReaderAt, size, off, n int64) ([]byte, error) {
	first, end := off/int64(b), b.count(off+n)
	sums := make([]byte, (end-first+1)*SumSize)
	if err := ReadFull(table, sums, first*SumSize); err != nil {
		return nil, err
	}
	start := first * int64(b)
	data := make([]byte, min(end*int64(b), size)-start)
	if err := ReadFull(content, data, start); err != nil {
		return nil, err
	}
	for block := range slices.Chunk(data, int(b)) {
		before := binary.LittleEndian.Uint32(sums)
		sums = sums[SumSize:]
		if crc32.Update(before, castagnoli, block) != binary.LittleEndian.Uint32(sums) {
			return nil, ErrChanged
		}
	}
	result := data[off-start:][:n:n]
	if len(result) < len(data)/2 { // A caller that keeps a footer of 100 bytes must not keep a whole block.
		return slices.Clone(result), nil
	}
	return result, nil
}

// ReadFull fills p from an offset of a file. It returns ErrChanged if the file is too short.
func ReadFull(file io.ReaderAt, p []byte, off int64) error {
	_, err := file.ReadAt(p, off)
	if errors.Is(err, io.EOF) {
		return ErrChanged
	}
	return err
}

// Sums computes the table of the content that is written to it. The caller must set Blocks.
type Sums struct {
	Blocks Blocks
	// Size and CRC describe the content so far.
	Size int64
	CRC  uint32
	// starts has the entry for the start of each block.
	starts []byte
}

// Write never fails.
func (s *Sums) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		used := int(s.Size % int64(s.Blocks))
		if used == 0 {
			s.starts = binary.LittleEndian.AppendUint32(s.starts, s.CRC)
		}
		n := min(len(rest), int(s.Blocks)-used)
		s.CRC = crc32.Update(s.CRC, castagnoli, rest[:n])
		s.Size += int64(n)
		rest = rest[n:]
	}
	return len(p), nil
}

// Table returns the table of the content so far.
func (s *Sums) Table() []byte { return binary.LittleEndian.AppendUint32(slices.Clip(s.starts), s.CRC) }
