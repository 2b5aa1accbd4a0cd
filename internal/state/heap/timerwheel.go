package heap

import (
	"iter"
	"math/bits"

	"github.com/weirstream/weir/internal/state/memory"
)

// ref is a timer reference: an entry with this hash may have a timer that is due at this time. It
// does not contain the key. The entry is found by the hash and by the reference time that the entry
// records (see timers).
type ref struct {
	at int64
	// hash is the entry's hash, or its secondary hash if the entry is displaced.
	hash uint32
	// where is the key group, relative to the range's first, plus displacedRef if the entry is
	// displaced.
	where uint32
}

const displacedRef = 1 << 31

// wheel orders references by time. It is a hierarchical timing wheel over the whole int64 range.
// Each level covers one digit of digitBits bits. A reference is stored at the level of the highest
// digit in which its time differs from last, in the slot of that digit. So lower levels hold
// earlier times, and at the lowest level all references of a slot have the same time. A reference
// moves down at most once per level.
type wheel struct {
	// last is the biased time up to which all references have been taken.
	last     uint64
	occupied [levels]uint64
	// slots is nil for a domain without timers.
	slots *[levels][slotsPerLevel]slot
	// overdue holds references at or before last, a binary heap by time.
	overdue []ref
	chunks  chunks
	size    int
	purge   purgeState
	tide    memory.Tide
}

const (
	digitBits     = 6
	slotsPerLevel = 1 << digitBits
	levels        = (64 + digitBits - 1) / digitBits
)

// slot is a list of chunks: the first holds n references, the others are full.
type slot struct {
	head uint32
	n    uint32
}

func (w *wheel) init(pool *memory.Pool, fail func(error)) {
	w.slots = new([levels][slotsPerLevel]slot)
	w.chunks.pool = pool
	w.chunks.fail = fail
}

// bias maps int64 to uint64, preserving order.
func bias(at int64) uint64 { return uint64(at) ^ 1<<63 }

func unbias(b uint64) int64 { return int64(b ^ 1<<63) }

func (w *wheel) add(r ref) {
	w.size++
	b := bias(r.at)
	if b <= w.last {
		// The slots are relative to last, and cannot hold an earlier time.
		w.pushOverdue(r)
		return
	}
	w.place(r, b)
}

func (w *wheel) place(r ref, b uint64) {
	level := 0
	// The time equals last only if spread has called: the reference is then due at the start of its old slot.
	if x := b ^ w.last; x != 0 {
		level = (bits.Len64(x) - 1) / digitBits
	}
	digit := b >> (level * digitBits) & (slotsPerLevel - 1)
	w.occupied[level] |= 1 << digit
	w.push(&w.slots[level][digit], r)
}

func (w *wheel) push(s *slot, r ref) {
	if s.head == noChunk || s.n == chunkRefs {
		s.head = w.chunks.take(s.head)
		s.n = 0
	}
	*w.chunks.ref(s.head, s.n) = r
	s.n++
}

// take moves references due at or before to into out, in time order, until out is full. It returns
// their number. It does not take overdue references.
func (w *wheel) take(to int64, out []ref) (n int) {
	stop := bias(to)
	for n < len(out) {
		level, digit, start, ok := w.first()
		if !ok || start > stop {
			// No slot begins at or before stop, so last can advance without any reference changing its slot.
			w.last = max(w.last, stop)
			break
		}
		w.last = start
		s := &w.slots[level][digit]
		if level == 0 {
			n += w.drain(s, out[n:])
			if s.head == noChunk {
				w.occupied[0] &^= 1 << digit
			}
			continue
		}
		// A slot of a higher level holds different times in no order. Now that last is its start, they belong to lower
		// levels.
		w.occupied[level] &^= 1 << digit
		w.spread(s)
		if w.isPurging(level, digit) {
			// The purge holds a part of this slot's references aside.
			w.spread(&w.purge.kept)
			w.purge.active = false
		}
	}
	w.size -= n
	return n
}

// first returns the earliest occupied slot and the first time that the slot covers.
func (w *wheel) first() (level int, digit uint, start uint64, ok bool) {
	for level := range w.occupied {
		if m := w.occupied[level]; m != 0 {
			digit := uint(bits.TrailingZeros64(m))
			shift := level * digitBits
			start := w.last>>shift&^(slotsPerLevel-1) | uint64(digit)
			return level, digit, start << shift, true
		}
	}
	return 0, 0, 0, false
}

// upcoming yields the occupied slots and their levels, in time order.
func (w *wheel) upcoming(yield func(level int, s slot) bool) {
	for level, m := range w.occupied {
		for ; m != 0; m &= m - 1 {
			if !yield(level, w.slots[level][bits.TrailingZeros64(m)]) {
				return
			}
		}
	}
}

// refsOf returns the references of a slot, in the order of drain.
func (w *wheel) refsOf(s slot) iter.Seq[ref] {
	return func(yield func(ref) bool) {
		for k, n := s.head, s.n; k != noChunk; k, n = w.chunks.links[k], chunkRefs {
			for i := range n {
				if !yield(*w.chunks.ref(k, n-1-i)) {
					return
				}
			}
		}
	}
}

// drain moves references from the slot to out.
func (w *wheel) drain(s *slot, out []ref) (n int) {
	for n < len(out) && s.head != noChunk {
		s.n--
		out[n] = *w.chunks.ref(s.head, s.n)
		n++
		if s.n == 0 {
			s.head = w.chunks.release(s.head)
			if s.head != noChunk {
				s.n = chunkRefs
			}
		}
	}
	return n
}

// spread moves the references of a slot that last has reached to lower levels.
func (w *wheel) spread(s *slot) {
	all := *s
	*s = slot{}
	for all.head != noChunk {
		w.chunks.prefetch(w.chunks.links[all.head])
		for i := range all.n {
			r := *w.chunks.ref(all.head, i)
			w.place(r, bias(r.at))
		}
		all.head = w.chunks.release(all.head)
		all.n = chunkRefs
	}
}

// earliest returns a time at or before the earliest reference.
func (w *wheel) earliest() (int64, bool) {
	if len(w.overdue) > 0 {
		return w.overdue[0].at, true
	}
	_, _, start, ok := w.first()
	return unbias(start), ok
}

func (w *wheel) pushOverdue(r ref) {
	h := append(w.overdue, r)
	for i := len(h) - 1; i > 0; {
		up := (i - 1) / 2
		if h[up].at <= h[i].at {
			break
		}
		h[up], h[i] = h[i], h[up]
		i = up
	}
	w.overdue = h
}

func (w *wheel) popOverdue() ref {
	h := w.overdue
	r, last := h[0], len(h)-1
	h[0] = h[last]
	h = h[:last]
	for i := 0; ; {
		down := 2*i + 1
		if down >= last {
			break
		}
		if down+1 < last && h[down+1].at < h[down].at {
			down++
		}
		if h[i].at <= h[down].at {
			break
		}
		h[i], h[down] = h[down], h[i]
		i = down
	}
	w.overdue = h
	w.size--
	return r
}

// clear forgets all references.
func (w *wheel) clear() {
	for level := range w.occupied {
		for digit := range w.slots[level] {
			w.empty(&w.slots[level][digit])
		}
		w.occupied[level] = 0
	}
	w.empty(&w.purge.kept)
	w.purge.active = false
	w.overdue = w.overdue[:0]
	w.size = 0
}

func (w *wheel) empty(s *slot) {
	for s.head != noChunk {
		s.head = w.chunks.release(s.head)
	}
	*s = slot{}
}

// shrink frees memory if the number of references has fallen, and reports whether it has freed any chunk.
func (w *wheel) shrink() bool {
	isSmall := len(w.chunks.slabs) <= keptSlabs && cap(w.overdue) <= keptRefs
	// The size includes stale references, so deleted timers return their memory only once they are purged or due.
	if isSmall || !w.tide.HasFallen(uint64(w.size)) {
		return false
	}
	w.tide.Shrunk()
	// The copy drops the capacity of the peak.
	w.overdue = append([]ref(nil), w.overdue...)
	heads := []*uint32{&w.purge.kept.head}
	for level := range w.slots {
		for digit := range w.slots[level] {
			heads = append(heads, &w.slots[level][digit].head)
		}
	}
	return w.chunks.shrink(heads)
}

func (w *wheel) close() {
	for _, slab := range w.chunks.slabs {
		w.chunks.pool.Free(slab)
	}
	*w = wheel{}
}
