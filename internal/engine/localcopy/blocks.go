package localcopy

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/weirstream/weir/internal/storage/localdisk"
)

// A local file holds the masked content of an item, followed by the table of its blocks (see localdisk.Blocks), whose
// last entry is the checksum in _metadata. The mask gives the content the form of a table of the lsm backend.
//
// The item's key follows the table, because size and checksum do not identify a content. A header that ends with its
// own CRC32C has no effect on the checksum of its file, so an empty delta and an empty base agree in both.
//
// The mask and the version come last. A file of version 2 lacks both, and is not masked.
const (
	// blockSize keeps the table at 64 kB for 1 GB, while a read of a few bytes takes only about 20 µs.
	blockSize = 64 << 10
	blocks    = localdisk.Blocks(blockSize)

	version = 3
	// maskSize and versionSize are the sizes of the fields that version 3 has added.
	maskSize, versionSize = 8, 4
)

// keyEnd returns the offset after the key in the local file of an item, which is the size of a file of version 2.
func keyEnd(it item) int64 { return it.Size + blocks.TableSize(it.Size) + digestLen }

// isLocalSize reports whether the local file of an item may have the given size.
func isLocalSize(it item, size int64) bool {
	return size == keyEnd(it)+maskSize+versionSize || size == keyEnd(it)
}

// trailer returns what follows the content in the local file of an item.
func trailer(sums *localdisk.Sums, it item, mask localdisk.Mask) []byte {
	b := append(sums.Table(), it.key...)
	b = binary.LittleEndian.AppendUint64(b, uint64(mask))
	return binary.LittleEndian.AppendUint32(b, version)
}

// readMask checks that a local file belongs to the item, and returns its mask. That is zero for version 2.
func readMask(file io.ReaderAt, it item) (localdisk.Mask, error) {
	const identity = localdisk.SumSize + digestLen
	var end [identity + maskSize + versionSize]byte
	n, err := file.ReadAt(end[:], keyEnd(it)-identity)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	belongs := binary.LittleEndian.Uint32(end[:]) == it.CRC && string(end[localdisk.SumSize:identity]) == it.key
	isCurrent := n == len(end) && binary.LittleEndian.Uint32(end[identity+maskSize:]) == version
	if !belongs || !isCurrent && n != identity {
		return 0, localdisk.ErrChanged
	}
	return localdisk.Mask(binary.LittleEndian.Uint64(end[identity:])), nil
}

// readVerified returns n bytes at offset off of the content of an item's local file. The range must lie
// within the content.
func readVerified(file io.ReaderAt, it item, off, n int64) ([]byte, error) {
	mask, err := readMask(file, it)
	if err != nil {
		return nil, err
	}
	table := io.NewSectionReader(file, it.Size, blocks.TableSize(it.Size))
	return blocks.Read(mask.Reader(file), table, it.Size, off, n)
}
