package stage

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// EdgeFactory creates the writers of an edge between stages.
type EdgeFactory interface {
	// NewWriter creates the writer of one producing subtask. targets are the channels to the
	// consuming subtasks, and maxParallelism is that of the consumer.
	NewWriter(p graph.Partition, targets []Channel, subtask, maxParallelism int) (Writer, error)
}

// Writer distributes the records of one subtask over the channels of an edge.
type Writer interface {
	// Receiver is what the producing operator is connected to.
	Receiver() any
	// HasRoom reports whether every channel has room for a batch.
	HasRoom() bool
	// Throttled calls that method of every channel and reports whether one returned true.
	Throttled() bool
	// Flush pushes partly filled batches.
	Flush()
	// Control flushes, then pushes the element into every channel.
	Control(Element)
}

// channels is the part that all writers share.
type channels []Channel

func (c channels) HasRoom() bool {
	for _, ch := range c {
		if !ch.HasRoom() {
			return false
		}
	}
	return true
}

func (c channels) Throttled() (throttled bool) {
	for _, ch := range c {
		throttled = ch.Throttled() || throttled
	}
	return throttled
}

func (c channels) control(e Element) {
	for _, ch := range c {
		ch.Push(e)
	}
}

// HashEdge sends all records of a key to one subtask.
type HashEdge[K comparable, T any] struct {
	Key func(T) K
}

// NewWriter implements EdgeFactory.
func (e HashEdge[K, T]) NewWriter(_ graph.Partition, targets []Channel, _, maxParallelism int) (Writer, error) {
	return e.newWriter(targets, maxParallelism)
}

func (e HashEdge[K, T]) newWriter(targets []Channel, maxParallelism int) (*hashWriter[K, T], error) {
	h, err := keygroup.NewHasher[K]()
	if err != nil {
		return nil, err
	}
	w := &hashWriter[K, T]{
		channels: targets, key: e.Key, hasher: h,
		lanes: make([]lane, len(targets)+2*spareLanes)[spareLanes:][:len(targets)], laneOf: make([]*lane, maxParallelism),
		open: make([]*KeyedRows[K, T], len(targets)), limit: targets[0].BatchCapacity(BatchLimit[T]()),
		free: newKeyedFreeList[K, T](freeLimit(targets)),
	}
	for group, t := range keygroup.Table(len(targets), maxParallelism) {
		w.laneOf[group], w.lanes[t].target = &w.lanes[t], int(t)
	}
	return w, nil
}

type hashWriter[K comparable, T any] struct {
	channels
	consumer
	key    func(T) K
	hasher keygroup.Hasher[K]
	// open and lanes are indexed by target, and laneOf by key group.
	open   []*KeyedRows[K, T]
	lanes  []lane
	laneOf []*lane
	free   *freeList[KeyedRows[K, T]]
	// limit is the capacity of a batch.
	limit  int
	keys   []K
	hashes []uint32
	// groups has room for one more element than a batch, which scatter reads but does not use.
	groups []uint16
	// lastSize is the number of records in the last batch that was pushed.
	lastSize uintptr
}

// lane is the write position in the open batch of one target. The columns of the batch get their
// length when it is pushed.
type lane struct {
	// vals, times, keys and hashes point to the first element of each column.
	vals, times, keys, hashes unsafe.Pointer
	// The batch holds n records and is pushed at limit, which is at most the capacity of the
	// columns. Both are 0 if no batch is open.
	n, limit uintptr
	target   int
}

// spareLanes is the number of unused lanes that serve as Padding on each side of a writer's lanes.
const spareLanes = int(unsafe.Sizeof(Padding{})/unsafe.Sizeof(lane{})) + 1

func (w *hashWriter[K, T]) Receiver() any { return w }

// Receive implements Receiver.
func (w *hashWriter[K, T]) Receive(b *Rows[T]) error {
	if err := w.hashKeys(b); err != nil {
		return err
	}
	w.route(b, w.keys, w.hashes)
	w.releaseKeys()
	return nil
}

// hashKeys fills w.keys and w.hashes.
func (w *hashWriter[K, T]) hashKeys(b *Rows[T]) error {
	n := len(b.Vals)
	if cap(w.keys) < n {
		w.keys, w.hashes = make([]K, n), make([]uint32, n)
	}
	w.keys, w.hashes = w.keys[:n], w.hashes[:n]
	if err := w.computeKeys(b); err != nil {
		return err
	}
	w.hasher.HashAll(w.keys, w.hashes)
	return nil
}

func (w *hashWriter[K, T]) releaseKeys() {
	if w.free.pointers {
		clear(w.keys)
	}
}

// route copies each record into the batch of its target, and pushes the batches that become full.
func (w *hashWriter[K, T]) route(b *Rows[T], keys []K, hashes []uint32) {
	n := len(b.Vals)
	w.groups = slices.Grow(w.groups[:0], n+1)[:n]
	keygroup.Groups(hashes, len(w.laneOf), w.groups)
	for i := 0; i < n; {
		var l *lane
		switch i, l = w.scatter(b, keys, hashes, i); {
		case l == nil:
		case l.limit == 0:
			w.begin(l)
		default:
			w.push(l)
		}
	}
}

// extractKeys computes the keys from the record *at on, and leaves the last record that it has tried
// in *at. It is a function of its own so that few registers are restored after each call of key.
//
//go:noinline
func (w *hashWriter[K, T]) extractKeys(vals []T, at *int) {
	key, keys := w.key, w.keys[:len(vals)]
	for i := uint(*at); i < uint(len(vals)); i++ {
		*at = int(i)
		keys[i] = key(vals[i])
	}
}

// scatter copies the records of b, starting at from, into their lanes. It stops at a lane that has
// no open batch or has become full, and returns that lane and the first record that it has not
// copied.
//
// The loop calls nothing, so that its variables stay in registers. It loads addresses before its
// stores, and the lane one record ahead, because a processor that does not speculate past stores
// would otherwise wait for each of these loads in turn.
func (w *hashWriter[K, T]) scatter(b *Rows[T], keys []K, hashes []uint32, from int) (next int, stopped *lane) {
	vals, laneOf := b.Vals, w.laneOf
	times, keys, hashes, following := b.Times[:len(vals)], keys[:len(vals)], hashes[:len(vals)], w.groups[1:len(vals)+1]
	nextLane := laneOf[w.groups[from]]
	for i := uint(from); i < uint(len(vals)); i++ {
		l := nextLane
		nextLane = laneOf[following[i]]
		n, limit := l.n, l.limit
		if n >= limit {
			return int(i), l
		}
		val, time := (*T)(unsafe.Add(l.vals, n*unsafe.Sizeof(vals[0]))), (*int64)(unsafe.Add(l.times, n*8))
		key, hash := (*K)(unsafe.Add(l.keys, n*unsafe.Sizeof(keys[0]))), (*uint32)(unsafe.Add(l.hashes, n*4))
		l.n = n + 1
		*val = vals[i]
		*time = times[i]
		*key = keys[i]
		*hash = hashes[i]
		if n+1 == limit {
			return int(i) + 1, l
		}
	}
	return len(vals), nil
}

func (w *hashWriter[K, T]) begin(l *lane) {
	o := w.free.take()
	if o == nil {
		o = &KeyedRows[K, T]{freeList: w.free, Keys: make([]K, 0, w.limit), Hashes: make([]uint32, 0, w.limit)}
		o.Vals, o.Times = make([]T, 0, w.limit), make([]int64, 0, w.limit)
	}
	w.open[l.target] = o
	l.vals, l.times = unsafe.Pointer(unsafe.SliceData(o.Vals)), unsafe.Pointer(unsafe.SliceData(o.Times))
	l.keys, l.hashes = unsafe.Pointer(unsafe.SliceData(o.Keys)), unsafe.Pointer(unsafe.SliceData(o.Hashes))
	l.limit = uintptr(min(cap(o.Vals), cap(o.Times), cap(o.Keys), cap(o.Hashes), w.channels[l.target].BatchLimit()))
	if n := min(l.limit, w.lastSize); !w.free.pointers {
		// The batch is still in the cache of its last consumer. Clearing whole cache lines takes them
		// over much faster than the single stores of scatter would.
		clear(o.Vals[:n])
		clear(o.Times[:n])
		clear(o.Keys[:n])
		clear(o.Hashes[:n])
	}
}

func (w *hashWriter[K, T]) push(l *lane) {
	t, n := l.target, l.n
	o := w.open[t]
	o.Vals, o.Times, o.Keys, o.Hashes = o.Vals[:n], o.Times[:n], o.Keys[:n], o.Hashes[:n]
	w.open[t], *l, w.lastSize = nil, lane{target: t}, n
	w.channels[t].Push(Element{Kind: Data, Batch: o})
}

func (w *hashWriter[K, T]) Flush() {
	for t, o := range w.open {
		if o != nil {
			w.push(&w.lanes[t])
		}
	}
}

func (w *hashWriter[K, T]) Control(e Element) {
	w.Flush()
	w.control(e)
}

// SpreadEdge sends batches without looking at the records: to the subtask of
// the same index (forward), to each in turn (rebalance), to all (broadcast) or
// to the first (global).
type SpreadEdge[T any] struct{}

// NewWriter implements EdgeFactory.
func (SpreadEdge[T]) NewWriter(p graph.Partition, targets []Channel, subtask, _ int) (Writer, error) {
	first := subtask % len(targets)
	if p == graph.Global {
		first = 0
	}
	return &spreadWriter[T]{
		channels: targets, partition: p, next: first,
		free:  &freeList[Rows[T]]{pointers: hasPointers[T](), max: freeLimit(targets)},
		limit: targets[0].BatchCapacity(BatchLimit[T]()),
	}, nil
}

type spreadWriter[T any] struct {
	channels
	partition graph.Partition
	next      int
	open      *Rows[T]
	free      *freeList[Rows[T]]
	// limit is the capacity of a batch; the open batch is pushed at openLimit.
	limit, openLimit int
}

func (w *spreadWriter[T]) Receiver() any { return w }

// Receive implements Receiver.
func (w *spreadWriter[T]) Receive(b *Rows[T]) error {
	vals, times := b.Vals, b.Times
	for len(vals) > 0 {
		if w.open == nil {
			w.open, w.openLimit = w.take(), w.nextLimit()
		}
		n := min(len(vals), w.openLimit-len(w.open.Vals))
		w.open.Vals = append(w.open.Vals, vals[:n]...)
		w.open.Times = append(w.open.Times, times[:n]...)
		vals, times = vals[n:], times[n:]
		if len(w.open.Vals) == w.openLimit {
			w.Flush()
		}
	}
	return nil
}

// nextLimit returns the size that the consumers want for the next batch.
func (w *spreadWriter[T]) nextLimit() int {
	if w.partition != graph.Broadcast {
		return min(w.limit, w.channels[w.next].BatchLimit())
	}
	limit := w.limit
	for _, ch := range w.channels {
		limit = min(limit, ch.BatchLimit())
	}
	return limit
}

func (w *spreadWriter[T]) take() *Rows[T] {
	if o := w.free.take(); o != nil {
		return o
	}
	return &Rows[T]{freeList: w.free, Vals: make([]T, 0, w.limit), Times: make([]int64, 0, w.limit)}
}

func (w *spreadWriter[T]) Flush() {
	o := w.open
	if o == nil {
		return
	}
	w.open = nil
	if w.partition == graph.Broadcast {
		for _, ch := range w.channels[1:] {
			c := w.take()
			c.Vals, c.Times = append(c.Vals, o.Vals...), append(c.Times, o.Times...)
			ch.Push(Element{Kind: Data, Batch: c})
		}
		w.channels[0].Push(Element{Kind: Data, Batch: o})
		return
	}
	w.channels[w.next].Push(Element{Kind: Data, Batch: o})
	if w.partition == graph.Rebalance {
		w.next = (w.next + 1) % len(w.channels)
	}
}

func (w *spreadWriter[T]) Control(e Element) {
	w.Flush()
	w.control(e)
}
