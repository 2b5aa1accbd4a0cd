package localcopy

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
)

// A local file holds the content of an item, followed by a table with the CRC32C of its first 0, 1, 2,
// ... blocks. A block is intact if it leads from one entry to the next, and the last entry is the
// checksum in _metadata. A read can thus verify its own bytes without a pass over the whole file.
//
// The item's key follows the table, because size and checksum do not identify a content. A header that ends with its
// own CRC32C has no effect on the checksum of its file, so an empty delta and an empty base agree in both.
const (
	// blockSize keeps the table at 64 kB for 1 GB, while a read of a few bytes takes only about 20 µs.
	blockSize = 64 << 10
	sumSize   = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errDamaged = errors.New("its content has changed")

func blocksIn(size int64) int64 { return (size + blockSize - 1) / blockSize }

// localSize returns the size of the local file for content of the given size.
func localSize(size int64) int64 { return size + (blocksIn(size)+1)*sumSize + digestLen }

// blockSums computes the table for the content that is written to it.
type blockSums struct {
	size int64
	sum  uint32
	// starts has the entry for the start of each block.
	starts []byte
}

func (s *blockSums) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		used := int(s.size % blockSize)
		if used == 0 {
			s.starts = binary.LittleEndian.AppendUint32(s.starts, s.sum)
		}
		n := min(len(rest), blockSize-used)
		s.sum = crc32.Update(s.sum, castagnoli, rest[:n])
		s.size += int64(n)
		rest = rest[n:]
	}
	return len(p), nil
}

// trailer returns what follows the content in the local file of an item.
func (s *blockSums) trailer(it item) []byte {
	return append(binary.LittleEndian.AppendUint32(s.starts, s.sum), it.key...)
}

// readVerified returns n bytes at offset off of the content of an item's local file. The range must lie
// within the content.
func readVerified(file io.ReaderAt, it item, off, n int64) ([]byte, error) {
	last, err := readAt(file, localSize(it.Size)-sumSize-digestLen, sumSize+digestLen)
	if err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(last) != it.CRC || string(last[sumSize:]) != it.key {
		return nil, errDamaged
	}
	first, end := off/blockSize, blocksIn(off+n)
	sums, err := readAt(file, it.Size+first*sumSize, (end-first+1)*sumSize)
	if err != nil {
		return nil, err
	}
	start := first * blockSize
	data, err := readAt(file, start, min(end*blockSize, it.Size)-start)
	if err != nil {
		return nil, err
	}
	for block := range slices.Chunk(data, blockSize) {
		before := binary.LittleEndian.Uint32(sums)
		sums = sums[sumSize:]
		if crc32.Update(before, castagnoli, block) != binary.LittleEndian.Uint32(sums) {
			return nil, errDamaged
		}
	}
	result := data[off-start:][:n:n]
	if len(result) < len(data)/2 { // A caller that keeps a footer of 100 bytes must not keep a whole block.
		return slices.Clone(result), nil
	}
	return result, nil
}

func readAt(file io.ReaderAt, off, n int64) ([]byte, error) {
	data := make([]byte, n)
	_, err := file.ReadAt(data, off)
	if errors.Is(err, io.EOF) {
		return nil, errDamaged
	}
	return data, err
}
