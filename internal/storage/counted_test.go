package storage_test

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/storage"
)

type zeroBlobs struct{ storage.Blobs }

func (zeroBlobs) GetRange(_ context.Context, _ string, _, n int64) ([]byte, error) {
	return make([]byte, n), nil
}

func TestCountedCountsEachByteOnce(t *testing.T) {
	type place struct {
		name string
		off  int64
	}
	var total int64
	b := storage.Counted(zeroBlobs{}, func(n int64) { total += n })
	random, read := rand.New(rand.NewPCG(1, 2)), map[place]bool{}
	for range 500 {
		name := []string{"a", "b"}[random.IntN(2)]
		off, n := random.Int64N(1000), random.Int64N(20)
		for i := range n {
			read[place{name, off + i}] = true
		}
		if _, err := b.GetRange(t.Context(), name, off, n); err != nil || total != int64(len(read)) {
			t.Fatalf("after %d bytes at %d of %s: counted %d, want %d; error %v", n, off, name, total, len(read), err)
		}
	}
}
