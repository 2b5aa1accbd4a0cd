package pane

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/window"
)

const (
	headSize  = 8
	startSize = 8
	// At most maxInline slices, of at most inlineBytes in total, are stored inline.
	maxInline   = 4
	inlineBytes = 96
)

// Config describes the windows of an operator. All fields except Lateness, Schema, Encoded and Convert are
// required.
type Config struct {
	// Name is the name of the state.
	Name    string
	Windows windowkind.Assigner
	// Lateness is how long a window is kept after its end.
	Lateness time.Duration
	// Accumulator, Kind, Init and Merge come from the agg.Aggregator.
	Accumulator reflect.Type
	Kind        string
	Init        func(acc erased.Ref)
	Merge       func(acc, other erased.Ref) error
	// Schema describes the contents of a []byte accumulator; see package accschema.
	Schema string
	// Encoded is true if each record reads all bytes of a []byte accumulator. It affects only speed.
	Encoded bool
	// Convert returns the conversion from stored accumulators of another format, and the
	// size of a stored accumulator, or 0 if it varies. kind is the Kind of the aggregator that
	// stored them. Convert is nil if the accumulator has only one format.
	Convert func(stored codec.Format, kind string) (size int, conv entry.Conversion, err error)
}

// Store holds the windows of one operator in one subtask. Its methods work on the entry of the
// current key, and only the goroutine that owns the cursor may call them.
//
// A returned pointer to an accumulator is valid until the next method call.
type Store struct {
	locator
	windows  windowkind.Assigner
	lateness int64
	init     func(erased.Ref)
	merge    func(acc, other erased.Ref) error
	convert  func(stored codec.Format, kind string) (int, entry.Conversion, error)
	// flat is true if the accumulator is a []byte. Other accumulators have a fixed layout.
	flat   bool
	layout *fixed.Layout
	// inline is how many slices fit in the entry.
	inline int
	// maxShift is how many slices an insertion may shift before the slices move to a tree.
	maxShift int
	// span is the slice that was located last.
	span window.Span
	// added is the result of Added.
	added     bool
	knownEnds [64]windowEnds
	// partials is nil if all windows have few slices. Then no key has a cache.
	partials *partials
	// newestLoaded is the latest start of a slice that the field has loaded, for any key.
	newestLoaded int64
	loaded       Starts

	// open is the flat slice whose bytes acc holds. spare is a buffer for the first bytes of a new
	// flat slice. other and merged are scratch values of Window.
	open               *bytesRef
	acc, other, merged erased.Ref
	// accType is the type of the accumulators, or nil if they are flat.
	accType reflect.Type
	spare   []byte
	// flats holds these three values if they are flat.
	flats [3][]byte
}

// head is the first word of the field.
type head struct {
	block memory.Handle
	count uint32
}

// bytesRef locates the bytes of a flat accumulator in the arena.
type bytesRef struct {
	block memory.Handle
	len   uint32
}

// New returns a store, which is usable once its field is planned and Bind has been called. It fails
// if the windows or the lateness are invalid, or if the accumulator is neither pointer-free nor []byte.
func New(c Config) (*Store, error) {
	s := &Store{windows: c.Windows, lateness: c.Lateness.Milliseconds(), init: c.Init, merge: c.Merge, convert: c.Convert}
	if err := errors.Join(c.Windows.Err(), checkLateness(c.Lateness)); err != nil {
		return nil, err
	}
	s.newestLoaded = math.MinInt64
	schema := "bytes"
	if t := c.Accumulator; t == reflect.TypeFor[[]byte]() {
		s.flat, s.size = true, startSize+unsafe.Sizeof(bytesRef{})
		if c.Schema != "" {
			schema += " " + c.Schema
		}
	} else {
		l, err := fixed.Of(t)
		if err != nil {
			return nil, fmt.Errorf("accumulator: %w; keep it in a []byte", err)
		}
		schema = l.String()
		s.accType = t
		s.layout, s.size = l, startSize+(t.Size()+7)&^7
	}
	if s.flat {
		s.acc = erased.RefTo(&s.flats[0])
		s.other = erased.RefTo(&s.flats[1])
		s.merged = erased.RefTo(&s.flats[2])
	} else {
		const padding = 128 // It keeps the values out of the cache lines of other subtasks.
		first := unsafe.Add(unsafe.Pointer(&make([]uint64, (3*s.size+2*padding)/8)[0]), padding)
		s.acc = erased.FromRaw(s.accType, first)
		s.other = erased.FromRaw(s.accType, unsafe.Add(first, s.size))
		s.merged = erased.FromRaw(s.accType, unsafe.Add(first, 2*s.size))
	}
	s.inline, s.maxShift = inline(c.Windows, s.lateness, s.size), maxShift(c.Windows, s.size)
	s.partials = newPartials(c.Windows)
	if s.partials != nil {
		s.partials.merge = s.mergeBytes
	}
	s.field = &entry.Field{
		Name: c.Name, Kind: entry.Slices,
		Format: codec.Format{ID: "slices", Version: 1, Schema: schema},
		Detail: c.Kind + " in " + c.Windows.String(),
		Size:   headSize + max(uintptr(s.inline)*s.size, unsafe.Sizeof(uint64(0))),
		Append: s.appendField, Load: s.load, Clear: s.clear, Touch: s.touch,
	}
	if !s.flat {
		s.field.Span = s.blockSpan
	} else if c.Encoded {
		s.field.Span = s.newestSpan
	}
	if c.Convert != nil {
		s.field.Convert = s.conversion
	}
	return s, nil
}

func checkLateness(d time.Duration) error {
	if d < 0 || d%time.Millisecond != 0 {
		return fmt.Errorf("allowed lateness %v: it must be a whole number of milliseconds, not negative", d)
	}
	return nil
}

// inline returns how many slices to reserve in the entry: the number that are live at once while
// event time advances steadily, as far as they fit.
func inline(w windowkind.Assigner, lateness int64, size uintptr) int {
	perSlide := int64(1)
	if w.Size() > w.Slide() && w.Size()%w.Slide() != 0 {
		perSlide = 2
	}
	slides := min((w.Size()+w.Slide()-1)/w.Slide()+(lateness+w.Slide()-1)/w.Slide(), maxInline)
	return min(int(slides*perSlide)+1, maxInline, inlineBytes/int(size))
}

// Field returns the state field to pass to the backend.
func (s *Store) Field() *entry.Field { return s.field }

// Bind sets the cursor. Call it after the field is planned.
func (s *Store) Bind(cur *entry.Cursor) { s.cur = cur }

// Locate returns the slice of ts; ok is as for windowkind.Assigner.Slice.
func (s *Store) Locate(ts int64) (slice window.Span, ok bool) {
	if s.span.Start <= ts && ts < s.span.End {
		return s.span, true
	}
	if slice, ok = s.windows.Slice(ts); ok {
		s.span = slice
	}
	return slice, ok
}

// At returns the accumulator of the current key's slice that starts at start, for the caller to
// change. A new slice has an empty accumulator. Call Keep after the change.
func (s *Store) At(start int64) erased.Ref {
	p, a := s.cur.P, s.cur.Arena
	s.added = false
	if !s.field.Has(p) {
		return s.initAcc(s.insert(p, a, 0, start))
	}
	if h := s.headOf(p); s.partials != nil && h.block != 0 {
		s.partials.invalidate(*cacheOf(h), a, start)
	}
	base, n := s.slices(p, a)
	i := n - 1
	r := s.slice(base, i)
	if *startOf(r) != start {
		var found bool
		if i, found = s.search(base, n, start); !found {
			return s.initAcc(s.insert(p, a, i, start))
		}
		r = s.slice(base, i)
	}
	if h := s.headOf(p); base == nil {
		r = s.tree(h, a).Write(i)
	} else if h.block != 0 && !a.Writable(h.block) {
		r = s.copyOnWrite(h, a, base, r)
	}
	if s.flat {
		return s.openFlat(r, a)
	}
	return s.accOf(r)
}

// Added reports whether the last call of At has added a slice.
func (s *Store) Added() bool { return s.added }

// Keep stores the changes to the accumulator that At returned.
func (s *Store) Keep() {
	if s.flat {
		s.keep(s.cur.Arena)
	}
}

// headOf returns the head of the entry's field.
func (s *Store) headOf(p entry.Ptr) *head { return (*head)(s.field.At(p)) }

// slices returns the slices of an entry that has the field. base is nil if they are in a tree.
func (s *Store) slices(p entry.Ptr, a *memory.Arena) (base unsafe.Pointer, n int) {
	h := s.headOf(p)
	if h.block == 0 {
		return unsafe.Add(unsafe.Pointer(h), headSize), int(h.count)
	}
	if isTree(h) {
		return nil, int(h.count)
	}
	return unsafe.Add(a.At(h.block), uintptr(*dropped(h))*s.size), int(h.count)
}

// blockSpan implements entry.Field.Span for accumulators of a fixed size.
func (l *locator) blockSpan(p entry.Ptr, _ bool) memory.Span {
	h := (*head)(l.field.At(p))
	if h.block == 0 || isTree(h) {
		return memory.Span{}
	}
	return memory.Span{Block: h.block, Len: int(*dropped(h)+h.count) * int(l.size), Room: 1}
}

// newestSpan implements entry.Field.Span for encoded accumulators. It returns the bytes of the newest slice if the
// entry itself locates them.
func (l *locator) newestSpan(p entry.Ptr, frozen bool) memory.Span {
	h := (*head)(l.field.At(p))
	if h.block != 0 || h.count == 0 {
		return l.blockSpan(p, frozen)
	}
	newest := bytesRefOf(unsafe.Add(unsafe.Pointer(h), headSize+uintptr(h.count-1)*l.size))
	return memory.Span{Block: newest.block, Len: int(newest.len)}
}

// dropped returns the count of dropped slices at the front of the block. The field must have a
// block.
func dropped(h *head) *uint32 { return (*uint32)(unsafe.Add(unsafe.Pointer(h), headSize)) }

// cacheOf returns the handle of the key's partial aggregates, which is 0 if it has none. The field
// must have a block.
func cacheOf(h *head) *memory.Handle {
	return (*memory.Handle)(unsafe.Add(unsafe.Pointer(h), headSize+4))
}

func startOf(r unsafe.Pointer) *int64 { return (*int64)(r) }

func bytesRefOf(r unsafe.Pointer) *bytesRef { return (*bytesRef)(unsafe.Add(r, startSize)) }

// search returns the index of the first slice that does not start before start, and whether that
// slice starts exactly there. Records arrive roughly in order, so it checks the newest slices
// first.
func (s *Store) search(base unsafe.Pointer, n int, start int64) (i int, found bool) {
	if base == nil {
		return s.searchTree(n, start)
	}
	const few = 8
	low, high := 0, n
	for ; high > 0 && n-high < few; high-- {
		at := *startOf(s.slice(base, high-1))
		if at == start {
			return high - 1, true
		}
		if at < start {
			return high, false
		}
	}
	for low < high {
		mid := int(uint(low+high) / 2)
		if *startOf(s.slice(base, mid)) < start {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, low < n && *startOf(s.slice(base, low)) == start
}
