package cell

import (
	"encoding/binary"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// Most numbers in a row are small. The class Varints therefore stores each 8 bytes of the snapshot encoding as a signed
// varint, and the remaining bytes as they are. If that saves nothing, it stores the encoding itself, which the length
// then shows.

// varintsOf returns the bytes to store for *v. They are valid until the next call.
func (f *Representation) varintsOf(v erased.Ref) []byte {
	b := f.Place.layout.Append(f.scratch[:0], v)
	size, rest := len(b), b
	for ; len(rest) >= 8; rest = rest[8:] {
		b = binary.AppendVarint(b, int64(binary.LittleEndian.Uint64(rest)))
	}
	b = append(b, rest...)
	f.scratch = b
	if len(b) >= 2*size {
		return b[:size]
	}
	return b[size:]
}

// loadVarints is varintsOf for a snapshot encoding, which it validates.
func (f *Representation) loadVarints(src []byte) ([]byte, error) {
	v := f.TakeSpare()
	if err := f.Place.layout.Load(v, src); err != nil {
		return nil, err
	}
	b := f.varintsOf(v)
	f.Type.Clear(v)
	f.Spare = v
	return b, nil
}

// expandVarints appends the snapshot encoding, which has size bytes, of a result of varintsOf.
func expandVarints(dst, stored []byte, size int) []byte {
	if len(stored) < size {
		for range size / 8 {
			word, n := binary.Varint(stored)
			dst, stored = binary.LittleEndian.AppendUint64(dst, uint64(word)), stored[n:]
		}
	}
	return append(dst, stored...)
}
