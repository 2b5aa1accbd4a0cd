package stage

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// HashEdge sends all records of a key to one subtask. It is immutable.
type HashEdge struct {
	layout *Layout
	// hash is nil if the type of the keys is invalid, which err then explains.
	hash func(keys erased.Slice, hashes []uint32)
	err  error
	// normalize is the keygroup.Normalizer of the keys, or nil.
	normalize func(key erased.Ref)

	// extract computes the keys from the record *at on, and leaves the last record that it has tried in *at.
	extract func(b *Rows, keys erased.Slice, at *int)
	scatter func(w *hashWriter, b *Rows, keys erased.Slice, hashes []uint32, from int) (next int, stopped *lane)
	// confirmZero reports whether a key is not zero, or the key function returns it again for its record.
	confirmZero func(key, record erased.Ref) bool
}

// NewHashEdge returns the edge of a key function.
//
//go:noinline
func NewHashEdge[K comparable, T any](key func(T) K) *HashEdge {
	e := &HashEdge{layout: keyedLayout(erased.Of[K](), erased.Of[T]()), scatter: scatter[K, T]}
	e.hash, e.err = hashAll[K]()
	e.extract = func(b *Rows, to erased.Slice, at *int) {
		vals := Vals[T](b)
		key, keys := key, erased.Values[K](to)[:len(vals)]
		for i := uint(*at); i < uint(len(vals)); i++ {
			*at = int(i)
			keys[i] = key(vals[i])
		}
	}
	e.confirmZero = func(k, v erased.Ref) bool {
		var zero K
		if *erased.As[K](k) != zero {
			return true
		}
		again := key(*erased.As[T](v))
		if e.normalize != nil {
			e.normalize(erased.Borrow(erased.RefTo(&again)))
		}
		return again == zero
	}
	e.normalizeKeys()
	return e
}

// normalizeKeys makes hash normalize the keys first, so that consumers can compare them with ==.
func (e *HashEdge) normalizeKeys() {
	hash := e.hash
	t := e.layout.Keys
	e.normalize = keygroup.Normalizer(t.Reflect)
	if e.normalize == nil {
		return
	}
	e.hash = func(keys erased.Slice, hashes []uint32) {
		for i := range keys.Len {
			e.normalize(t.At(keys, i))
		}
		hash(keys, hashes)
	}
}

//go:noinline
func hashAll[K comparable]() (func(erased.Slice, []uint32), error) {
	h, err := keygroup.NewHasher[K]()
	return func(keys erased.Slice, hashes []uint32) { h.HashAll(erased.Values[K](keys), hashes) }, err
}

// Err returns an error if the type of the keys is invalid.
func (e *HashEdge) Err() error { return e.err }

// Layout implements EdgeFactory.
func (e *HashEdge) Layout() *Layout { return e.layout }

// Hashes returns the hash of the key of each record. It calls the key function.
func (e *HashEdge) Hashes(records erased.Slice) []uint32 {
	_, hashes := e.KeysAndHashes(records)
	return hashes
}

// KeysAndHashes is Hashes for a caller that also needs the keys.
func (e *HashEdge) KeysAndHashes(records erased.Slice) (erased.Slice, []uint32) {
	keys := e.keysOf(&Rows{Layout: e.layout, Vals: records})
	hashes := make([]uint32, records.Len)
	e.hash(keys, hashes)
	return keys, hashes
}

func (e *HashEdge) keysOf(b *Rows) erased.Slice {
	keys := e.layout.Keys.Make(b.Len())
	keys.Len = keys.Cap
	e.extract(b, keys, new(int))
	return keys
}

// NewWriter implements EdgeFactory.
func (e *HashEdge) NewWriter(_ graph.Partition, targets []Channel, _, maxParallelism int) (Writer, error) {
	return e.newWriter(targets, maxParallelism), e.err
}

func (e *HashEdge) newWriter(targets []Channel, maxParallelism int) *hashWriter {
	w := &hashWriter{
		channels: targets, edge: e, open: make([]*Rows, len(targets)), free: newFreeList(e.layout, targets),
		lanes: make([]lane, len(targets)+2*spareLanes)[spareLanes:][:len(targets)], maxParallelism: maxParallelism,
	}
	table := keygroup.Table(len(targets), maxParallelism)
	if len(targets) >= manyTargets {
		w.targetOf = table
		table = keygroup.Table(len(targets), len(targets)) // This maps each target to itself.
	}
	w.laneOf = make([]*lane, len(table))
	for i, t := range table {
		w.laneOf[i] = &w.lanes[t]
		w.lanes[t].target = int(t)
	}
	return w
}

// manyTargets is the number of targets from which a writer keeps two bytes for each key group instead of a pointer,
// at the cost of a lookup per record. Both the writers and the key groups grow in number with the parallelism.
const manyTargets = 8

type hashWriter struct {
	_ Padding
	channels
	consumer
	edge *HashEdge
	// open and lanes are indexed by target, and laneOf by key group. With manyTargets, laneOf is indexed by
	// target too, and targetOf has the target of each key group.
	open           []*Rows
	lanes          []lane
	laneOf         []*lane
	targetOf       []uint16
	maxParallelism int
	free           *freeList
	// keys and hashes are those of the current batch, and at is the record whose key is being computed.
	keys   erased.Slice
	hashes []uint32
	at     int
	// groups has the index in laneOf of each record, and room for one more, which scatter reads but does not use.
	groups []uint16
	// lastSize is the number of records in the last batch that was pushed.
	lastSize uintptr
	_        Padding
}

// lane is the write position in the open batch of one target. The columns of the batch get their
// length when it is pushed.
type lane struct {
	// vals, times, keys and hashes point to the first element of each column.
	vals, times, keys, hashes unsafe.Pointer
	// The batch holds n records and is pushed at full. limit is the lower of full and the capacity
	// of the columns. All are 0 if no batch is open.
	n, limit, full uintptr
	target         int
}

// spareLanes is the number of unused lanes that serve as Padding on each side of a writer's lanes.
const spareLanes = int(unsafe.Sizeof(Padding{})/unsafe.Sizeof(lane{})) + 1

func (w *hashWriter) Receiver() *Receiver {
	return &Receiver{Receive: w.receive, connected: w.setConnection}
}

func (w *hashWriter) receive(b *Rows) error {
	if err := w.hashKeys(b); err != nil {
		return err
	}
	w.route(b, w.keys, w.hashes)
	w.releaseKeys()
	return nil
}

// hashKeys fills w.keys and w.hashes.
func (w *hashWriter) hashKeys(b *Rows) error {
	n := b.Len()
	if w.keys.Cap < n {
		w.keys = w.edge.layout.Keys.Make(n)
		w.hashes = make([]uint32, n)
	}
	w.keys.Len = n
	w.hashes = w.hashes[:n]
	if err := w.computeKeys(b); err != nil {
		return err
	}
	w.edge.hash(w.keys, w.hashes)
	return nil
}

func (w *hashWriter) releaseKeys() { w.edge.layout.Keys.Empty(&w.keys) }

// route copies each record into the batch of its target, and pushes the batches that become full.
func (w *hashWriter) route(b *Rows, keys erased.Slice, hashes []uint32) {
	n := b.Len()
	w.groups = slices.Grow(w.groups[:0], n+1)[:n]
	keygroup.Groups(hashes, w.maxParallelism, w.groups)
	if groups, targetOf := w.groups, w.targetOf; targetOf != nil {
		for i, g := range groups {
			groups[i] = targetOf[g]
		}
	}
	for i := 0; i < n; {
		var l *lane
		i, l = w.edge.scatter(w, b, keys, hashes, i)
		switch {
		case l == nil: // All records are copied.
		case l.limit == 0: // The lane has no open batch.
			w.begin(l)
		case l.limit < l.full: // The batch was begun too small, and its consumer wants more records.
			w.attach(l, w.free.reserve(w.detach(l), 1))
		default:
			w.push(l)
		}
	}
}

// scatter copies the records of b, starting at from, into their lanes. It stops at a lane that has
// no open batch or has become full, and returns that lane and the first record that it has not
// copied.
//
// The loop calls nothing, so that its variables stay in registers. It loads addresses before its
// stores, and the lane one record ahead, because a processor that does not speculate past stores
// would otherwise wait for each of these loads in turn.
func scatter[K comparable, T any](w *hashWriter, b *Rows, keyColumn erased.Slice, hashes []uint32, from int) (next int, stopped *lane) {
	vals := Vals[T](b)
	laneOf := w.laneOf
	// Equal lengths let the compiler omit the bounds checks of these columns.
	times := b.Times[:len(vals)]
	keys := erased.Values[K](keyColumn)[:len(vals)]
	hashes = hashes[:len(vals)]
	following := w.groups[1 : len(vals)+1]
	nextLane := laneOf[w.groups[from]]
	for i := uint(from); i < uint(len(vals)); i++ {
		l := nextLane
		nextLane = laneOf[following[i]]
		n, limit := l.n, l.limit
		if n >= limit {
			return int(i), l
		}
		val := (*T)(unsafe.Add(l.vals, n*unsafe.Sizeof(vals[0])))
		time := (*int64)(unsafe.Add(l.times, n*8))
		key := (*K)(unsafe.Add(l.keys, n*unsafe.Sizeof(keys[0])))
		hash := (*uint32)(unsafe.Add(l.hashes, n*4))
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

func (w *hashWriter) begin(l *lane) {
	full := min(w.free.capacity, w.channels[l.target].BatchLimit())
	o := w.free.begin(full)
	l.full = uintptr(full)
	w.attach(l, o)
	records, keys := o.Layout.Records, o.Layout.Keys
	if !records.Pointers && !keys.Pointers {
		// The batch is still in the cache of its last consumer. Clearing whole cache lines takes them
		// over much faster than the single stores of scatter would.
		n := int(min(l.limit, w.lastSize))
		records.ClearRange(o.Vals, 0, n)
		clear(o.Times[:n])
		keys.ClearRange(o.Keys, 0, n)
		clear(o.Hashes[:n])
	}
}

// attach makes o the open batch of a lane.
func (w *hashWriter) attach(l *lane, o *Rows) {
	w.open[l.target] = o
	l.vals = o.Vals.RawFirst()
	l.times = unsafe.Pointer(unsafe.SliceData(o.Times))
	l.keys = o.Keys.RawFirst()
	l.hashes = unsafe.Pointer(unsafe.SliceData(o.Hashes))
	l.limit = min(l.full, uintptr(o.Vals.Cap))
}

// detach gives the columns of a lane's open batch their length, and returns the batch.
func (w *hashWriter) detach(l *lane) *Rows {
	o, n := w.open[l.target], int(l.n)
	o.Vals.Len = n
	o.Times = o.Times[:n]
	o.Keys.Len = n
	o.Hashes = o.Hashes[:n]
	return o
}

func (w *hashWriter) push(l *lane) {
	t := l.target
	o := w.detach(l)
	w.lastSize = l.n
	w.open[t] = nil
	*l = lane{target: t}
	w.free.push(w.channels[t], o)
}

func (w *hashWriter) Flush() {
	for t, o := range w.open {
		if o != nil {
			w.push(&w.lanes[t])
		}
	}
}

func (w *hashWriter) Control(e Element) {
	w.Flush()
	w.control(e)
}
