package localcopy

import (
	"encoding/binary"
	"io"

	"github.com/weirstream/weir/internal/storage/localdisk"
)

// A local file holds the content of an item, followed by the table of its blocks (see localdisk.Blocks), whose last
// entry is the checksum in _metadata.
//
// The item's key follows the table, because size and checksum do not identify a content. A header that ends with its
// own CRC32C has no effect on the checksum of its file, so an empty delta and an empty base agree in both.
const (
	// blockSize keeps the table at 64 kB for 1 GB, while a read of a few bytes takes only about 20 µs.
	blockSize = 64 << 10
	blocks    = localdisk.Blocks(blockSize)
)

// localSize returns the size of the local file for content of the given size.
func localSize(size int64) int64 { return size + blocks.TableSize(size) + digestLen }

// trailer returns what follows the content in the local file of an item.
func trailer(sums *localdisk.Sums, it item) []byte { return append(sums.Table(), it.key...) }

// readVerified returns n bytes at offset off of the content of an item's local file. The range must lie
// within the content.
func readVerified(file io.ReaderAt, it item, off, n int64) ([]byte, error) {
	last := make([]byte, localdisk.SumSize+digestLen)
	if err := localdisk.ReadFull(file, last, localSize(it.Size)-int64(len(last))); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(last) != it.CRC || string(last[localdisk.SumSize:]) != it.key {
		return nil, localdisk.ErrChanged
	}
	table := io.NewSectionReader(file, it.Size, blocks.TableSize(it.Size))
	return blocks.Read(file, table, it.Size, off, n)
}
