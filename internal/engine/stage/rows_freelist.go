package stage

import (
	"reflect"
	"sync"
)

// minBatchCapacity is the capacity below which a smaller batch saves little memory.
const minBatchCapacity = 8

// batchShape is what makes two batches interchangeable.
type batchShape struct {
	records, keys reflect.Type
	capacity      int
	// ofEmitter is true for the batches of emitters, which grow on demand and never enter a queue.
	ofEmitter bool
}

// batchPools maps a batchShape to the *sync.Pool of its free batches. All edges share them, so a job holds
// memory for the records in flight and not for its edges, and the garbage collector takes what stays unused.
var batchPools sync.Map

func (s batchShape) pool() *sync.Pool {
	stored, _ := batchPools.LoadOrStore(s, &sync.Pool{})
	pool, _ := stored.(*sync.Pool)
	return pool
}

// freeList supplies the batches of one writer. Consumers recycle them.
type freeList struct {
	layout *Layout
	// capacity is that of the largest batch.
	capacity int
	// sizes begins with capacity, and each further size has half the capacity of the previous one.
	sizes []batchSize
	// expected estimates the number of records in the next batch, from the recent batches.
	expected int
}

type batchSize struct {
	capacity int
	pool     *sync.Pool
}

// newFreeList returns the list of a writer.
func newFreeList(layout *Layout, targets []Channel) *freeList {
	return freeListUpTo(layout, targets[0].BatchCapacity(BatchLimit(layout.Records)))
}

func freeListUpTo(layout *Layout, capacity int) *freeList {
	l := &freeList{layout: layout, capacity: capacity}
	shape := batchShape{records: layout.Records.Reflect, capacity: capacity}
	if layout.Keys != nil {
		shape.keys = layout.Keys.Reflect
	}
	// The list has at least one size, even if its capacity is below minBatchCapacity.
	for ; len(l.sizes) == 0 || shape.capacity >= minBatchCapacity; shape.capacity /= 2 {
		l.sizes = append(l.sizes, batchSize{shape.capacity, shape.pool()})
	}
	return l
}

// take returns the smallest empty batch with room for n records, or else the largest.
func (l *freeList) take(n int) *Rows {
	i := 0
	for i+1 < len(l.sizes) && l.sizes[i+1].capacity >= n {
		i++
	}
	size := l.sizes[i]
	if b, ok := size.pool.Get().(*Rows); ok {
		// The pool is shared, so the batch may come from another edge with the same types.
		b.Layout = l.layout
		return b
	}
	b := &Rows{Layout: l.layout, Vals: l.layout.Records.Make(size.capacity), Times: make([]int64, 0, size.capacity), home: size.pool}
	if keys := l.layout.Keys; keys != nil {
		b.Keys = keys.Make(size.capacity)
		b.Hashes = make([]uint32, 0, size.capacity)
	}
	return b
}

// begin returns an empty batch that is probably large enough, for a writer that pushes it at limit records.
func (l *freeList) begin(limit int) *Rows { return l.take(min(l.expected, limit)) }

// reserve returns b if it has room for n more records. Otherwise it moves the records to a larger batch.
// Together they must not exceed the list's capacity.
func (l *freeList) reserve(b *Rows, n int) *Rows {
	if b.Len()+n <= b.Vals.Cap {
		return b
	}
	larger := l.take(b.Len() + n)
	larger.addAll(b, 0, b.Len())
	b.Recycle()
	return larger
}

// push sends a batch, and expects its size again. One small batch lowers the estimate only a little.
func (l *freeList) push(to Channel, b *Rows) {
	l.expected = max(b.Len(), l.expected*3/4)
	to.Push(Element{Kind: Data, Batch: b})
}
