package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// errItem is wrapped by the errors of Item.
var errItem = errors.New("malformed item")

// AppendItem appends one item, such as a key or a value, to the data of a section. size is the Size
// of the item's format. If it is positive, item must have exactly that length and is appended
// unchanged. Otherwise item is prefixed with its length as a uvarint.
func AppendItem(dst []byte, size int, item []byte) []byte {
	if size <= 0 {
		dst = binary.AppendUvarint(dst, uint64(len(item)))
	}
	return append(dst, item...)
}

// SetItemLength makes an item without a fixed size of the bytes dst[at+width:], by replacing the width
// bytes before them with their length. It returns the width of that length. The bytes move only if the two
// widths differ.
func SetItemLength(dst []byte, at, width int) ([]byte, int) {
	var length [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(length[:], uint64(len(dst)-at-width))
	if n != width {
		return slices.Replace(dst, at, at+width, length[:n]...), n
	}
	copy(dst[at:], length[:n])
	return dst, n
}

// Item reads the first item of src, as written by AppendItem with the same size. item and rest
// alias src.
func Item(src []byte, size int) (item, rest []byte, err error) {
	n := uint64(size)
	if size <= 0 {
		length, k := binary.Uvarint(src)
		if k <= 0 {
			return nil, nil, fmt.Errorf("%w: its length is truncated or too large", errItem)
		}
		n, src = length, src[k:]
	}
	if n > uint64(len(src)) {
		return nil, nil, fmt.Errorf("%w: %d bytes long, but only %d follow", errItem, n, len(src))
	}
	return src[:n:n], src[n:], nil
}
