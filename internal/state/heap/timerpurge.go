package heap

import (
	"math/bits"
	"unsafe"
)

// Deleting a timer leaves its reference in the wheel, so timeouts that never fire would pile up
// references. While stale references are the majority, each batch therefore checks some references,
// slot by slot, and purges those that no entry records.

const (
	// purgePerRecord is how many references are checked per record: enough to keep up with the
	// stale references that records leave.
	purgePerRecord = 2
	// staleRefs is how many stale references are always tolerated.
	staleRefs = 256
)

// purgeState is the progress of the purge: the current slot, which is above the lowest level, and
// in kept the slot's references that were found to be live.
type purgeState struct {
	level, digit int
	active       bool
	kept         slot
}

// purgeStale checks about n references in each domain that has too many stale references.
func (c *core) purgeStale(n int) {
	for i := range c.domains {
		d := &c.domains[i]
		for left := n; left > 0 && d.isMostlyStale(); {
			k := c.purgeChunk(d)
			if k == 0 {
				// The remaining references are overdue or at the lowest level, where the purge does not look.
				break
			}
			left -= k
		}
	}
}

// isMostlyStale reports whether the stale references outnumber the live ones by more than staleRefs.
func (d *domain) isMostlyStale() bool { return d.wheel.size > 2*d.live+staleRefs }

// purgeChunk checks one chunk of references and returns their number.
func (c *core) purgeChunk(d *domain) int {
	var buf [chunkRefs]ref
	refs := d.wheel.purgeNext(buf[:])
	if len(refs) == 0 {
		return 0
	}
	// Loading all homes first lets the cache misses of the lookups overlap.
	var sum uint64
	for _, r := range refs {
		p := c.at(&c.tables[r.where&^displacedRef], c.start(r))
		sum += *(*uint64)(unsafe.Pointer(p)) + *(*uint64)(unsafe.Add(unsafe.Pointer(p), d.field.Off))
	}
	c.sink = sum
	for _, r := range refs {
		hasEntry := c.lookup(d, r, c.start(r)) != nil
		// The reference of an evicted key is live too: nothing else would load the key when its timer is due.
		hasRow := !hasEntry && c.cache != nil && !c.cache.isAbsent(d, r)
		if hasEntry || hasRow {
			// Back in its slot, the reference would be the next one to be checked again.
			d.wheel.push(&d.wheel.purge.kept, r)
		} else {
			d.wheel.size--
		}
	}
	d.wheel.purgeDone()
	return len(refs)
}

// purgeNext moves the next chunk of references to check from the wheel to buf.
func (w *wheel) purgeNext(buf []ref) []ref {
	v := &w.purge
	if !v.active && !w.purgeNextSlot() {
		return nil
	}
	s := &w.slots[v.level][v.digit]
	refs := buf[:s.n]
	for i := range refs {
		refs[i] = *w.chunks.ref(s.head, uint32(i))
	}
	s.head = w.chunks.release(s.head)
	s.n = chunkRefs
	return refs
}

// purgeNextSlot advances to the next occupied slot and reports whether there is one.
func (w *wheel) purgeNextSlot() bool {
	v := &w.purge
	v.level = max(v.level, 1)
	for range levels {
		if m := w.occupied[v.level] >> v.digit << v.digit; m != 0 {
			v.digit = bits.TrailingZeros64(m)
			v.active = true
			return true
		}
		v.level = v.level%(levels-1) + 1 // Level 1 follows the highest level.
		v.digit = 0
	}
	return false
}

// purgeDone puts the kept references back once the whole slot has been checked.
func (w *wheel) purgeDone() {
	v := &w.purge
	if s := &w.slots[v.level][v.digit]; s.head == noChunk {
		*s = v.kept
		v.kept = slot{}
		if s.head == noChunk {
			w.occupied[v.level] &^= 1 << v.digit
		}
		v.active = false
		v.digit++
	}
}

// isPurging reports whether a slot is being purged.
func (w *wheel) isPurging(level int, digit uint) bool {
	return w.purge.active && w.purge.level == level && w.purge.digit == int(digit)
}
