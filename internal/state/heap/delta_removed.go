package heap

import (
	"encoding/binary"
	"errors"
	"slices"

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
		keys = append(keys, Key{Hash: binary.LittleEndian.Uint32(list), Encoded: key})
		list = rest
	}
	return keys, nil
}

// earlierRemovals holds the keys that were removed in consecutive intervals before the last completed checkpoint.
// An interval without removals takes no memory. A value never changes, so a snapshot can keep it.
type earlierRemovals struct {
	// since is the snapshot that the first interval begins with, or noSnapshot if there is no interval.
	since uint32
	// groups is indexed like removals.groups, and has the oldest interval first. It is nil without removals.
	groups [][]removedKeys
	bytes  int
}

// removedKeys is the part of removals for one key group.
type removedKeys struct {
	since uint32
	list  []byte
}

// removedKeysBytes is the size of a removedKeys without its list.
const removedKeysBytes = 32

// with adds a copy of the next interval. The result is empty if no merge reaches back to that interval, or if it
// would exceed limit bytes.
func (e earlierRemovals) with(r *removals, mergeFrom uint32, limit int) earlierRemovals {
	mergeNeedsIt := mergeFrom != noSnapshot && r.since >= mergeFrom
	fits := e.bytes+r.bytes <= limit
	if r.lost || !mergeNeedsIt || !fits {
		// The intervals must be consecutive, so the older ones are useless without this one.
		return earlierRemovals{}
	}
	if e.since == noSnapshot {
		e.since = r.since
	}
	if r.bytes == 0 {
		return e
	}
	// Snapshots may be reading e.groups, so it is copied. So is each list, because the next interval may reuse the
	// buffers of r.
	groups := make([][]removedKeys, len(r.groups))
	copy(groups, e.groups)
	for g, list := range r.groups {
		if len(list) > 0 {
			groups[g] = append(groups[g], removedKeys{r.since, slices.Clone(list)})
			e.bytes += removedKeysBytes + len(list)
		}
	}
	e.groups = groups
	return e
}

// appendKeys appends the keys of a key group that were removed after the snapshot since.
func (e earlierRemovals) appendKeys(keys []Key, since uint32, group, keyBytes int) (_ []Key, err error) {
	if e.groups == nil {
		return keys, nil
	}
	for _, r := range slices.Backward(e.groups[group]) {
		if r.since < since {
			break
		}
		if keys, err = parseRemoved(keys, r.list, keyBytes); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
