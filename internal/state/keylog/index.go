package keylog

import (
	"math/rand/v2"
	"unsafe"
)

// slot is a position of an index. Its tag is 0 if it is free.
type slot struct {
	tag uint32
	at  location
}

const (
	slotBytes = int(unsafe.Sizeof(slot{}))
	minSlots  = 8
)

// index finds the records of a hash, by linear probing.
type index struct {
	slots []slot
	// mem is the run of the pool that holds the slots.
	mem []byte
	// factor is odd and random. It scatters keys that arrive in the order of their hashes, or that were chosen to be
	// neighbors. Either would form one long run.
	factor uint32
}

// tagOf returns the tag of a hash. Hashes with equal tags are equal, except that two of them share the tag 1.
func (x *index) tagOf(hash uint32) uint32 { return max(hash*x.factor, 1) }

func (x *index) home(tag uint32) int { return int(uint64(tag) * uint64(len(x.slots)) >> 32) }

func (x *index) next(pos int) int {
	if pos+1 == len(x.slots) {
		return 0
	}
	return pos + 1
}

// distance returns the number of steps from one position to another.
func (x *index) distance(from, to int) int {
	if to < from {
		return to + len(x.slots) - from
	}
	return to - from
}

// holds reports whether there is room for a number of records. At four fifths, the search for a new key reads two cache lines.
func (x *index) holds(records int) bool { return records*5 <= len(x.slots)*4 }

// isSparse reports whether the index should shrink.
func (x *index) isSparse(records int) bool {
	return len(x.slots) > minSlots && records*4 < len(x.slots)
}

// slotsFor returns the size of an index that can take half as many records again.
func slotsFor(records int) int { return max(records*15/8, minSlots) }

// search returns the next slot with a tag, from a position to the end of its run.
func (x *index) search(tag uint32, from int) (pos int, ok bool) {
	pos = from
	for x.slots[pos].tag != tag && x.slots[pos].tag != 0 {
		pos = x.next(pos)
	}
	return pos, x.slots[pos].tag != 0
}

func (x *index) add(s slot) {
	pos := x.home(s.tag)
	for x.slots[pos].tag != 0 {
		pos = x.next(pos)
	}
	x.slots[pos] = s
}

// remove frees a slot, which must exist. Later slots of its run move up as far as their homes allow.
func (x *index) remove(s slot) {
	hole := x.home(s.tag)
	for x.slots[hole] != s {
		hole = x.next(hole)
	}
	for pos := x.next(hole); x.slots[pos].tag != 0; pos = x.next(pos) {
		if x.distance(x.home(x.slots[pos].tag), pos) >= x.distance(hole, pos) {
			x.slots[hole] = x.slots[pos]
			hole = pos
		}
	}
	x.slots[hole] = slot{}
}

// resize moves the slots to a new array. Its error wraps memory.ErrBudget, and leaves the index as it was.
func (x *index) resize(m *Memory, slots int) error {
	mem, err := m.Pool.Alloc(slots * slotBytes)
	if err != nil {
		return err
	}
	m.IndexBytes += len(mem)
	old := *x
	x.mem = mem
	x.slots = unsafe.Slice((*slot)(unsafe.Pointer(unsafe.SliceData(mem))), slots)
	if x.factor == 0 {
		x.factor = rand.Uint32() | 1
	}
	for _, s := range old.slots {
		if s.tag != 0 {
			x.add(s)
		}
	}
	old.free(m)
	return nil
}

func (x *index) free(m *Memory) {
	m.IndexBytes -= len(x.mem)
	m.Pool.Free(x.mem)
	*x = index{}
}
