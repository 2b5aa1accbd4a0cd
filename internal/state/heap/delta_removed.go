package heap

import (
	"encoding/binary"
	"errors"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// appendRemoved appends a hash and its key to a list of removed keys.
func appendRemoved(dst []byte, hash uint32, keyBytes int, key []byte) []byte {
	return snapshot.AppendItem(binary.LittleEndian.AppendUint32(dst, hash), keyBytes, key)
}

// parseRemoved appends the keys of a list that appendRemoved built to keys.
func parseRemoved(keys []Key, list []byte, keyBytes int) ([]Key, error) {
	for len(list) > 0 {
		if len(list) < 4 {
			return nil, errors.New("the list of removed keys is truncated") // a bug: the store built the list itself
		}
		key, rest, err := snapshot.Item(list[4:], keyBytes)
		if err != nil {
			return nil, err
		}
		keys = append(keys, Key{binary.LittleEndian.Uint32(list), key})
		list = rest
	}
	return keys, nil
}
