package pane

import (
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/window"
)

// fewSlices is the number of slices up to which a window is always merged slice by slice.
const fewSlices = 16

// partials computes windows of many slices from partial aggregates, which it caches per key. See
// docs/internals/adr/0025-partial-aggregates-of-sliding-windows.md.
//
// Time is cut into chunks of about the square root of a window's slides. A window has three parts:
// its front, which is a suffix of one chunk, its middle, which is whole chunks, and its back, which
// is a prefix of one chunk. The grouping of the merges depends only on the window and its slices,
// never on what is cached, so a restore or an eviction does not change a result.
//
// No snapshot reads a cache, so its blocks are changed in place.
type partials struct {
	// merge folds other into acc, whose capacity it may use, and returns the result.
	merge func(acc, other []byte) ([]byte, error)
	// A window of at most few slices does not use the cache.
	few int
	// Chunks start at offset plus a multiple of width, which is perChunk slides.
	slide, offset, width int64
	// ring is the number of chunks that a cache holds, more than a window overlaps.
	perChunk, ring int
	// horizon is the latest end of a window that used a cache. No cache of any key covers a slice
	// that starts at or after it.
	horizon int64

	// span is the last window, which usually fires for many keys in a row. Its middle is middle,
	// and its back is in the slot backSlot of the ring.
	span, middle window.Span
	backSlot     int

	// sum is the aggregate that is being built. It is undefined while empty is true.
	sum   []byte
	empty bool
}

// cache is the header of the block with a key's partial aggregates. The suffixes and the chunks
// follow it. In all of them, a bytesRef without a block stands for a range without slices.
type cache struct {
	// front is the range for which the suffixes are valid. It ends at the end of a chunk.
	front window.Span
	// whole is the aggregate of the range middle. An empty range is not valid.
	middle window.Span
	whole  bytesRef
	// next is the index of the first slice after the last window. It is only a hint.
	next int64
}

// chunk is the aggregate of a chunk's slices that start before end. The chunk is the one that
// contains end-1; an end of noChunk marks an unused slot.
type chunk struct {
	end int64
	sum bytesRef
}

const noChunk = math.MinInt64

// newPartials returns nil if no window has enough slices to need partial aggregates.
func newPartials(w windowkind.Assigner) *partials {
	if w.MaxSlices() <= fewSlices {
		return nil
	}
	perChunk := int(math.Ceil(math.Sqrt(float64(w.Size() / w.Slide()))))
	width := int64(perChunk) * w.Slide()
	return &partials{
		// The second bound keeps a cache in proportion to the slices of a key with few records.
		few:   max(fewSlices, perChunk/4),
		slide: w.Slide(), offset: w.Offset(), width: width, perChunk: perChunk, ring: int(w.Size()/width) + 3,
		horizon: math.MinInt64,
		sum:     make([]byte, 0, 64), // aligned for any accumulator, as are all larger allocations
	}
}

// suffixes returns a slot for each slide of the front's chunk. If the slide has a slice, its slot
// holds the aggregate from the slide to the end of the chunk.
func (p *partials) suffixes(c *cache) []bytesRef {
	return unsafe.Slice((*bytesRef)(unsafe.Add(unsafe.Pointer(c), unsafe.Sizeof(*c))), p.perChunk)
}

// chunks returns the ring of chunks.
func (p *partials) chunks(c *cache) []chunk {
	off := unsafe.Sizeof(*c) + uintptr(p.perChunk)*unsafe.Sizeof(bytesRef{})
	return unsafe.Slice((*chunk)(unsafe.Add(unsafe.Pointer(c), off)), p.ring)
}

// alloc returns an empty cache.
func (p *partials) alloc(a *memory.Arena) memory.Handle {
	size := int(unsafe.Sizeof(cache{})) + p.perChunk*int(unsafe.Sizeof(bytesRef{})) + p.ring*int(unsafe.Sizeof(chunk{}))
	h := a.Alloc(size)
	clear(a.Bytes(h, size))
	chunks := p.chunks((*cache)(a.At(h)))
	for i := range chunks {
		chunks[i].end = noChunk
	}
	return h
}

// free frees the cache *h, if there is one. Otherwise p may be nil.
func (p *partials) free(h *memory.Handle, a *memory.Arena) {
	if *h == 0 {
		return
	}
	c := (*cache)(a.At(*h))
	a.Free(c.whole.block)
	for _, s := range p.suffixes(c) {
		a.Free(s.block)
	}
	for _, ch := range p.chunks(c) {
		a.Free(ch.sum.block)
	}
	a.Free(*h)
	*h = 0
}

// chunkOf returns the start of the chunk that contains t, and its slot in the ring.
func (p *partials) chunkOf(t int64) (start int64, slot int) {
	n := (t - p.offset) / p.width
	if n*p.width > t-p.offset {
		n--
	}
	if slot = int(n % int64(p.ring)); slot < 0 {
		slot += p.ring
	}
	return n*p.width + p.offset, slot
}

// invalidate discards the partial aggregates that cover a slice, which is about to change.
func (p *partials) invalidate(h memory.Handle, a *memory.Arena, start int64) {
	if h == 0 || start >= p.horizon {
		return
	}
	c := (*cache)(a.At(h))
	if c.front.Contains(start) {
		c.front = window.Span{}
	}
	if c.middle.Contains(start) {
		c.middle = window.Span{}
	}
	from, slot := p.chunkOf(start)
	if ch := &p.chunks(c)[slot]; start < ch.end && ch.end <= from+p.width {
		ch.end = noChunk
	}
}

// serves reports whether a window, whose first slice has the index i, is computed from partial
// aggregates. Near the limits of int64 the bounds of its chunks could overflow.
func (p *partials) serves(r *run, i int, span window.Span) bool {
	return i+p.few < r.n && r.start(i+p.few) < span.End && span.Start > math.MinInt64/2 && span.End < math.MaxInt64/2
}

// parts returns the front, the middle and the back of a window whose first slice has the index i.
// It creates the cache *h if there is none. After an error of merge the caller must free the cache.
func (p *partials) parts(h *memory.Handle, r *run, i int, span window.Span) (parts [3]bytesRef, err error) {
	if span != p.span {
		first, _ := p.chunkOf(span.Start)
		p.span = span
		p.middle.Start = first + p.width
		p.horizon = max(p.horizon, span.End)
		p.middle.End, p.backSlot = p.chunkOf(span.End)
	}
	if *h == 0 {
		*h = p.alloc(r.arena)
	}
	c := (*cache)(r.arena.At(*h))
	if parts[0], err = p.front(c, r, i); err != nil {
		return parts, err
	}
	if p.middle.Start < p.middle.End {
		if c.middle != p.middle {
			if err = p.buildMiddle(c, r); err != nil {
				return parts, err
			}
		}
		parts[1] = c.whole
	}
	if p.middle.End < span.End {
		back := &p.chunks(c)[p.backSlot]
		err = p.extend(c, r, back, p.middle.End, span.End)
		parts[2] = back.sum
	}
	return parts, err
}

// front returns the aggregate from slice i, the first of its slide, to the start of the middle.
func (p *partials) front(c *cache, r *run, i int) (bytesRef, error) {
	start, end := r.start(i), p.middle.Start
	if start >= end {
		return bytesRef{}, nil
	}
	suffixes, origin := p.suffixes(c), end-p.width
	if c.front.End != end || !c.front.Contains(start) {
		for j := range suffixes {
			suffixes[j].drop(r.arena)
		}
		last := i
		for last+1 < r.n && r.start(last+1) < end {
			last++
		}
		var later *bytesRef
		budget := suffixBudget{left: minSuffixBytes}
		for j := last; j >= i; j-- {
			p.sum, p.empty = append(p.sum[:0], r.acc(j)...), false
			if later != nil {
				if err := p.add(later.bytes(r.arena)); err != nil {
					return bytesRef{}, err
				}
			}
			budget.spend(len(p.sum), r)
			if budget.left < 0 && later != nil {
				later.drop(r.arena)
			}
			later = &suffixes[(r.start(j)-origin)/p.slide]
			p.store(later, r.arena)
		}
		c.front = window.Span{}
		if budget.left >= 0 { // Otherwise some suffixes are missing, and the next window builds its own.
			c.front = window.Span{Start: start, End: end}
		}
	}
	return suffixes[(start-origin)/p.slide], nil
}

// minSuffixBytes is the size up to which the suffixes of a key are always cached.
const minSuffixBytes = 64 << 10

// suffixBudget limits the suffixes to minSuffixBytes more than the size of the key's slices. With an
// accumulator that grows with its records, every suffix would repeat a burst at the end of the chunk.
type suffixBudget struct {
	left int
	// counted is the number of slices whose size left includes. They are counted only as needed,
	// because a key may have far more slices than a window.
	counted int
}

func (b *suffixBudget) spend(bytes int, r *run) {
	for b.left -= bytes; b.left < 0 && b.counted < r.n; b.counted++ {
		b.left += len(r.acc(b.counted))
	}
}

// buildMiddle merges the chunks of the middle.
func (p *partials) buildMiddle(c *cache, r *run) error {
	chunks := p.chunks(c)
	from, first := p.chunkOf(p.middle.Start)
	n := int((p.middle.End - from) / p.width)
	for j := range n {
		if err := p.extend(c, r, &chunks[(first+j)%p.ring], from, from+p.width); err != nil {
			return err
		}
		from += p.width
	}
	p.empty = true
	for j := range n {
		if sum := chunks[(first+j)%p.ring].sum; sum.block != 0 {
			if err := p.add(sum.bytes(r.arena)); err != nil {
				return err
			}
		}
	}
	p.store(&c.whole, r.arena)
	c.middle = p.middle
	return nil
}

// extend makes ch the aggregate of the slices from the start of its chunk, from, up to end. It
// continues a shorter prefix of the same chunk.
func (p *partials) extend(c *cache, r *run, ch *chunk, from, end int64) error {
	if ch.end == end {
		return nil
	}
	p.empty = true
	if from < ch.end && ch.end < end {
		from = ch.end
		p.sum, p.empty = append(p.sum[:0], ch.sum.bytes(r.arena)...), ch.sum.block == 0
	}
	i := r.seek(from, int(c.next))
	for ; i < r.n && r.start(i) < end; i++ {
		if err := p.add(r.acc(i)); err != nil {
			return err
		}
	}
	p.store(&ch.sum, r.arena)
	ch.end, c.next = end, int64(i)
	return nil
}

// add folds an accumulator into sum. The first is copied, so that a window merges the same
// accumulators as it would slice by slice, and no additional empty ones.
func (p *partials) add(acc []byte) (err error) {
	if !p.empty {
		if acc, err = p.merge(p.sum, acc); err != nil {
			return err
		}
		if unsafe.SliceData(acc) == unsafe.SliceData(p.sum) {
			p.sum = acc
			return nil
		}
	}
	// The result of a merge may be memory of the other accumulator or of the aggregator.
	p.sum, p.empty = append(p.sum[:0], acc...), false
	return nil
}

// store copies sum to t.
func (p *partials) store(t *bytesRef, a *memory.Arena) {
	n := len(p.sum)
	switch {
	case p.empty:
		t.drop(a)
	case t.block != 0 && n <= a.Cap(t.block) && a.Cap(t.block) <= 4*n+256: // A block shrinks after a burst.
		t.len = uint32(copy(a.Bytes(t.block, n), p.sum))
	default:
		t.drop(a)
		t.set(a, p.sum, n)
	}
}

// drop frees the bytes.
func (t *bytesRef) drop(a *memory.Arena) {
	a.Free(t.block)
	*t = bytesRef{}
}
