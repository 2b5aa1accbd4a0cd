package dist

import (
	"encoding/binary"
	"encoding/hex"
	"sync"
	"unsafe"
)

// IDs derives a 36-character id, formatted like a request id, from a key. Many ids share
// one block of memory, like the strings of a decoded batch.
type IDs struct{ blocks sync.Pool }

// block is the unused rest of a block.
type block struct{ rest []byte }

const idSize = 36

// NewIDs returns an IDs, which is safe for concurrent use.
func NewIDs() *IDs {
	return &IDs{sync.Pool{New: func() any { return &block{} }}}
}

// Of returns the id of key.
func (s *IDs) Of(key int64) string {
	b := s.blocks.Get().(*block)
	if len(b.rest) < idSize {
		b.rest = make([]byte, 1024*idSize)
	}
	id := b.rest[:idSize:idSize]
	b.rest = b.rest[idSize:]
	s.blocks.Put(b)

	var raw [16]byte
	binary.BigEndian.PutUint64(raw[:8], Mix64(uint64(key)))
	binary.BigEndian.PutUint64(raw[8:], Mix64(^uint64(key)))
	hex.Encode(id[:8], raw[:4])
	hex.Encode(id[9:13], raw[4:6])
	hex.Encode(id[14:18], raw[6:8])
	hex.Encode(id[19:23], raw[8:10])
	hex.Encode(id[24:], raw[10:])
	id[8], id[13], id[18], id[23] = '-', '-', '-', '-'
	return unsafe.String(&id[0], idSize) // id is never written again
}
