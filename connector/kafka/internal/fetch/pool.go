package fetch

import (
	"bytes"
	"math/bits"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Pools returns the option that makes a consumer reuse memory. Record slices are always reused.
// Decompression buffers are reused if unpacked is true, which requires that elements do not alias
// them.
func Pools(unpacked bool) kgo.Opt {
	if unpacked {
		return kgo.WithPools(&recordPool{}, &bytePool{})
	}
	return kgo.WithPools(&recordPool{})
}

// oversized reports whether a reused slice is too large for its content. Otherwise, every small
// batch could come to occupy the memory of the largest batch.
func oversized(capacity, length int) bool { return capacity > 4*length+8 }

// recordPool recycles the record slices of fetched batches.
type recordPool struct{ pool sync.Pool }

func (p *recordPool) GetRecords(n int) []kgo.Record {
	if s, ok := p.pool.Get().(*[]kgo.Record); ok && cap(*s) >= n && !oversized(cap(*s), n) {
		return (*s)[:n]
	}
	return make([]kgo.Record, n)
}

func (p *recordPool) PutRecords(s []kgo.Record) { p.pool.Put(&s) }

// bytePool recycles decompression buffers.
type bytePool struct {
	pool sync.Pool
	// clones[i] holds results of clone with the capacity 1<<i.
	clones [bits.UintSize]sync.Pool
}

func (p *bytePool) GetDecompressBytes(compressed []byte, _ kgo.CompressionCodecType) []byte {
	if s, ok := p.pool.Get().(*[]byte); ok {
		return *s
	}
	return make([]byte, 0, 4*len(compressed))
}

func (p *bytePool) PutDecompressBytes(s []byte) { p.pool.Put(&s) }

// clone copies a batch that is small for its buffer. p may be nil.
func (p *bytePool) clone(b []byte) []byte {
	if p == nil {
		return bytes.Clone(b)
	}
	class := bits.Len(uint(len(b)))
	if s, ok := p.clones[class].Get().(*[]byte); ok {
		return append((*s)[:0], b...)
	}
	return append(make([]byte, 0, 1<<class), b...)
}

// putClone takes back a result of clone.
func (p *bytePool) putClone(s []byte) { p.clones[bits.Len(uint(len(s)))].Put(&s) }
