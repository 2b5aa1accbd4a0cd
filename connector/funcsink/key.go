package funcsink

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// IdempotencyKey returns the key of the batch that the function is writing with ctx, in the text
// form of a UUID. For any other context, it returns "". The key is the same in all retries of a
// batch, and no other batch has it.
//
// With [New], the key is not stable across restarts: the replayed records form other batches, with
// other keys. To ignore replayed records, derive a key from each record, such as its id.
//
// With [WriteAhead], a batch keeps its key and its records across restarts, rescaling and changes
// of [BatchSize].
func IdempotencyKey(ctx context.Context) string {
	k, ok := ctx.Value(keyInContext{}).(batchKey)
	if !ok {
		return ""
	}
	return k.String()
}

type keyInContext struct{}

// batchKey is a UUID that identifies a batch.
type batchKey [16]byte

func newBatchKey() (k batchKey) {
	_, _ = rand.Read(k[:]) // Read never returns an error.
	return k.asUUID()
}

// subset returns the key of the batch that has only the records at these positions.
func (k batchKey) subset(positions []int) batchKey {
	data := k[:]
	for _, p := range positions {
		data = binary.LittleEndian.AppendUint64(data, uint64(p))
	}
	sum := sha256.Sum256(data)
	return batchKey(sum[:]).asUUID()
}

// asUUID sets the bits of version 4, which some services require of a key.
func (k batchKey) asUUID() batchKey {
	k[6], k[8] = k[6]&0x0f|0x40, k[8]&0x3f|0x80
	return k
}

func (k batchKey) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", k[:4], k[4:6], k[6:8], k[8:10], k[10:])
}
