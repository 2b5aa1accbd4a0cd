package keylog

import (
	"bytes"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// A new block has a size in these bounds, and otherwise that of blockShare's part of the log. The bounds leave room
	// for the arena's header in a power of 2.
	minBlock, maxBlock = 1<<8 - 8, 1<<offsetBits - 8
	blockShare         = 8
	// maxCollisions bounds the records with one hash, which a search must all read.
	maxCollisions = 4
)

// Memory is the memory of some logs that have the same owner.
type Memory struct {
	Arena *memory.Arena
	Pool  *memory.Pool
	// BlockBytes is what the logs take of the arena, and IndexBytes what they take of the pool directly.
	BlockBytes, IndexBytes int
	// oldest is the argument of the callback of DropOldest, which would otherwise be allocated for each call.
	oldest Record
}

// Log holds the records of one key group. The zero value is empty.
type Log struct {
	records
	index index
	// room is the size of the last block, and bytes that of all.
	room  uint32
	bytes int
}

// Outcome is the result of a search.
type Outcome uint8

// The outcomes of Find.
const (
	// Absent permits an Append of the key.
	Absent Outcome = iota
	Found
	// Crowded means that the key is absent, and that the log takes no further key with its hash.
	Crowded
)

// Home returns the address that a search for a hash reads first, for prefetching.
func (l *Log) Home(hash uint32) uintptr {
	x := &l.index
	return uintptr(unsafe.Pointer(unsafe.SliceData(x.slots))) + uintptr(x.home(x.tagOf(hash))*slotBytes)
}

// PrefetchRecord starts to load the record that Find would read first. It reads the index.
func (l *Log) PrefetchRecord(v memory.View, hash uint32) {
	if l.count == 0 {
		return
	}
	x := &l.index
	tag := x.tagOf(hash)
	if pos, ok := x.search(tag, x.home(tag)); ok {
		l.prefetch(v, x.slots[pos].at)
	}
}

// Find searches the record of a key, and sets *r to it.
func (l *Log) Find(r *Record, v memory.View, hash uint32, key []byte) Outcome {
	if l.count == 0 {
		return Absent
	}
	x := &l.index
	tag, collisions := x.tagOf(hash), 0
	for pos, ok := x.search(tag, x.home(tag)); ok; pos, ok = x.search(tag, x.next(pos)) {
		block, offset := l.resolve(x.slots[pos].at)
		l.read(r, v, block, offset)
		if bytes.Equal(r.Key, key) {
			return Found
		}
		collisions++
	}
	if collisions >= maxCollisions {
		return Crowded
	}
	return Absent
}

// Takes reports whether Append can add a record.
func (l *Log) Takes(r *Record) bool {
	return max(len(r.Key), len(r.Value)) <= maxLength && len(l.blocks) < maxBlocks
}

// Reserve makes room in the index for n more records. Like Append, it calls Arena.Fail if the budget is used up.
func (l *Log) Reserve(m *Memory, n int) {
	if records := l.Len() + n; !l.index.holds(records) {
		if err := l.index.resize(m, slotsFor(records)); err != nil {
			m.Arena.Fail(err)
		}
	}
}

// Append copies a record to the end of the log. Its key must be Absent, and the log must take it.
func (l *Log) Append(m *Memory, r *Record) {
	l.Reserve(m, 1)
	hasRoom := int(l.room-l.end) >= r.size()
	if !hasRoom || !l.blocks[len(l.blocks)-1].canEncode(r) {
		l.addBlock(m, r)
	}
	last := len(l.blocks) - 1
	b := &l.blocks[last]
	l.index.add(slot{l.index.tagOf(r.Hash), l.locate(last, l.end)})
	// Arena.Bytes would read the header of the block, which has left the CPU cache.
	content := unsafe.Slice((*byte)(m.Arena.At(b.handle)), l.room)
	l.end = uint32(len(b.encode(content[:l.end], r)))
	l.newest = r.Snapshots
	l.count++
}

func (l *Log) addBlock(m *Memory, first *Record) {
	handle := m.Arena.Alloc(max(min(l.bytes/blockShare, maxBlock), minBlock, first.size()))
	l.blocks = append(l.blocks, block{at: first.At, snapshots: first.Snapshots, handle: handle, previousEnd: l.end})
	size := m.Arena.Cap(handle)
	l.end = 0
	l.room = uint32(min(size, maxBlock))
	l.bytes += size
	m.BlockBytes += size
}

// DropOldest drops up to limit records, oldest first, until leaves returns false for one. It returns their number.
func (l *Log) DropOldest(m *Memory, limit int, leaves func(*Record) bool) (dropped int) {
	// The slots of several records are loaded together, so that their cache misses overlap.
	var slots [16]slot
	var homes [len(slots)]uintptr
	for n := len(slots); n == len(slots); dropped += n {
		for n = 0; n < min(len(slots), limit-dropped) && l.count > 0; n++ {
			r := &m.oldest
			next := l.read(r, m.Arena.View(), 0, l.start)
			if !leaves(r) {
				break
			}
			slots[n] = slot{l.index.tagOf(r.Hash), l.locate(0, l.start)}
			homes[n] = l.Home(r.Hash)
			l.advance(m, next)
		}
		memory.Prefetch(homes[:n], uintptr(slotBytes))
		for _, s := range slots[:n] {
			l.index.remove(s)
		}
	}
	if l.index.isSparse(l.Len()) {
		// Both arrays exist for a moment. A job that has used up its budget must not fail for that.
		_ = l.index.resize(m, slotsFor(l.Len()))
		m.Pool.TrimLater()
	}
	return dropped
}

// advance passes the oldest record, which ends at the offset next, and frees its block if it is the last there.
func (l *Log) advance(m *Memory, next uint32) {
	l.count--
	l.start = next
	if next < l.endOf(0) {
		return
	}
	size := m.Arena.Cap(l.blocks[0].handle)
	m.Arena.Free(l.blocks[0].handle)
	m.BlockBytes -= size
	l.bytes -= size
	l.blocks = l.blocks[1:]
	l.dropped++
	l.start = 0
	if l.count == 0 {
		l.blocks, l.room, l.end = nil, 0, 0
	}
}

// Close frees the index. The blocks end with the arena.
func (l *Log) Close(m *Memory) { l.index.free(m) }
