package cell

import (
	"encoding/binary"
	"errors"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// pruneValue appends an encoded value to dst unless it has expired.
func (t *TTL) pruneValue(dst, value []byte, now int64, hold entry.Hold) ([]byte, error) {
	if len(value) < timeSize {
		return nil, errTruncated
	}
	if t.expiredUnder(hold, int64(binary.LittleEndian.Uint64(value)), now, value[timeSize:]) {
		return dst, nil
	}
	return append(dst, value...), nil
}

var errTrailingBytes = errors.New("bytes follow the last element")

// pruneElements returns the entry.Field.Prune function for lists and maps. An encoded element is
// its time followed by items of the given sizes, where 0 means a variable size.
func (t *TTL) pruneElements(sizes ...int) func(dst, value []byte, now int64, hold entry.Hold) ([]byte, error) {
	return func(dst, value []byte, now int64, hold entry.Hold) ([]byte, error) {
		n, elements, err := CutCount(value)
		if err != nil {
			return nil, err
		}
		live, src := 0, elements
		for range n {
			at, rest, err := cutElement(src, sizes)
			if err != nil {
				return nil, err
			}
			if !t.expiredUnder(hold, at, now, nil) {
				live++
			}
			src = rest
		}
		switch {
		case len(src) > 0:
			return nil, errTrailingBytes
		case live == n:
			return append(dst, value...), nil
		case live == 0:
			return dst, nil
		}
		dst = binary.AppendUvarint(dst, uint64(live))
		for len(elements) > 0 {
			at, rest, _ := cutElement(elements, sizes)
			if !t.expiredUnder(hold, at, now, nil) {
				dst = append(dst, elements[:len(elements)-len(rest)]...)
			}
			elements = rest
		}
		return dst, nil
	}
}

// cutElement skips the first element of src and returns its time.
func cutElement(src []byte, sizes []int) (at int64, rest []byte, err error) {
	if len(src) < timeSize {
		return 0, nil, errTruncated
	}
	at, rest = int64(binary.LittleEndian.Uint64(src)), src[timeSize:]
	for _, size := range sizes {
		if _, rest, err = snapshot.Item(rest, size); err != nil {
			return 0, nil, err
		}
	}
	return at, rest, nil
}
