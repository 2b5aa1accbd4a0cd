package snapshot

import (
	"bytes"
	"cmp"
)

// Key is an encoded key with its hash.
type Key struct {
	Hash    uint32
	Encoded []byte
}

// Compare orders keys as the sections of a snapshot do.
func (k Key) Compare(other Key) int {
	if k.Hash != other.Hash {
		return cmp.Compare(k.Hash, other.Hash)
	}
	return bytes.Compare(k.Encoded, other.Encoded)
}
