package heap

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/sequence"
)

// timers is the content of a timer field in an entry. The zero value is valid and has no timers.
// ref and indexed are valid even if the field is not present.
type timers struct {
	// next is the earliest timer.
	next int64
	// ref is the time of the entry's live reference in the wheel, if indexed is set. It is at or
	// before next.
	ref int64
	// list is a block of int64s. Its elements first to end-1 are the further timers, ascending.
	list       memory.Handle
	first, end uint32
	indexed    uint8
	// inTree is true if list is the root of a tree of the further timers instead. first is then 0.
	inTree bool
}

// NewTimerField returns the field that holds a key's timers in one time domain, for use in
// Options.Fields.
func NewTimerField(d entry.Domain) *entry.Field {
	f := &entry.Field{Kind: entry.EventTimers, Format: entry.TimerFormat, Size: unsafe.Sizeof(timers{})}
	if d == entry.ProcessingTime {
		f.Kind = entry.ProcessingTimers
	}
	f.Name = string(f.Kind)
	f.Append = func(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
		return (*timers)(f.At(p)).encode(dst, v), nil
	}
	f.Load = func(src []byte, _ bool, p entry.Ptr, a *memory.Arena, _ int64) error {
		if err := (*timers)(f.At(p)).load(src, a); err != nil {
			return err
		}
		*entry.Bits(p) |= f.Bit
		return nil
	}
	f.Clear = func(p entry.Ptr, a *memory.Arena) {
		(*timers)(f.At(p)).release(a)
		*entry.Bits(p) &^= f.Bit
	}
	return f
}

func domainOf(k entry.Kind) (entry.Domain, bool) {
	switch k {
	case entry.EventTimers:
		return entry.EventTime, true
	case entry.ProcessingTimers:
		return entry.ProcessingTime, true
	}
	return 0, false
}

// init makes at the only timer.
func (t *timers) init(at int64) {
	t.next = at
	t.list = 0
	t.first = 0
	t.end = 0
	t.inTree = false
}

// count is the number of timers of a present field.
func (t *timers) count() int { return 1 + int(t.end-t.first) }

func (t *timers) tree(a *memory.Arena) sequence.Tree {
	return sequence.Tree{Root: &t.list, Arena: a, Size: 8}
}

// useTree prepares a change that may shift all further timers. It moves them to a tree if they are
// many, and reports whether they are in a tree.
func (t *timers) useTree(a *memory.Arena) bool {
	if n := t.end - t.first; !t.inTree && n > sequence.MaxShift {
		t.tree(a).FromArray(unsafe.Pointer(&t.more(a)[0]), int(n))
		t.first = 0
		t.end = n
		t.inTree = true
	}
	return t.inTree
}

// removeFromTree removes the further timer with index i.
func (t *timers) removeFromTree(i int, a *memory.Arena) {
	t.tree(a).Remove(i, i+1)
	t.end--
	// Few is far below MaxShift, so a key does not alternate between a tree and an array.
	if t.end == sequence.Few {
		t.tree(a).ToArray(sequence.Few)
		t.inTree = false
	}
}

// search returns the index of the first further timer that is not before at.
func (t *timers) search(at int64, a *memory.Arena) (i int, found bool) {
	if !t.inTree {
		return slices.BinarySearch(t.more(a), at)
	}
	i = t.tree(a).Search(func(p unsafe.Pointer) bool { return *(*int64)(p) >= at })
	return i, i < int(t.end) && *(*int64)(t.tree(a).At(i)) == at
}

// more returns the further timers, which must not be in a tree.
func (t *timers) more(a *memory.Arena) []int64 {
	if t.list == 0 {
		return nil
	}
	return words(a.Bytes(t.list, int(t.end)*8))[t.first:]
}

func words(b []byte) []int64 {
	return unsafe.Slice((*int64)(unsafe.Pointer(unsafe.SliceData(b))), len(b)/8)
}

// add adds a timer, if it is not there yet.
func (t *timers) add(at int64, a *memory.Arena) {
	switch {
	case at == t.next: // A key has at most one timer for each time.
	case at < t.next:
		t.insert(0, t.next, a)
		t.next = at
	default:
		if i, found := t.search(at, a); !found {
			t.insert(i, at, a)
		}
	}
}

// insert inserts at into the further timers at index i.
func (t *timers) insert(i int, at int64, a *memory.Arena) {
	n := int(t.end - t.first)
	// Timers that are set in time order shift nothing, so they stay in an array however many they are.
	if i < n {
		t.useTree(a)
	}
	if t.inTree {
		*(*int64)(t.tree(a).Insert(i)) = at
		t.end++
		return
	}
	appendsInPlace := i == n && t.list != 0 && (int(t.end)+1)*8 <= a.Cap(t.list)
	if appendsInPlace {
		// This appends after all data that a snapshot may read: see remove.
		t.end++
		t.more(a)[n] = at
		return
	}
	t.makeWritable(n+1, a)
	t.end++
	l := t.more(a)
	copy(l[i+1:], l[i:n])
	l[i] = at
}

// makeWritable moves the further timers to the start of a block that no snapshot reads and that has
// room for n timers. Many timers get a new block, because a queue that almost fills its block would
// be shifted for each new timer.
func (t *timers) makeWritable(n int, a *memory.Arena) {
	old := t.more(a)
	hasShortList := t.list != 0 && n <= sequence.MaxShift
	if hasShortList && a.Writable(t.list) && n*8 <= a.Cap(t.list) {
		copy(words(a.Bytes(t.list, len(old)*8)), old)
		t.first = 0
		t.end = uint32(len(old))
		return
	}
	room := n
	if n > len(old) {
		room = max(n, 2*len(old))
	}
	h := a.Alloc(room * 8)
	copy(words(a.Bytes(h, len(old)*8)), old)
	a.Free(t.list)
	t.list = h
	t.first = 0
	t.end = uint32(len(old))
}

// pop drops the earliest timer and reports whether there is another.
func (t *timers) pop(a *memory.Arena) bool {
	if t.first == t.end {
		t.release(a)
		return false
	}
	if t.inTree {
		t.next = *(*int64)(t.tree(a).At(0))
		t.removeFromTree(0, a)
		return true
	}
	// Only the entry changes, so firing a timer copies no block that a snapshot reads.
	t.next = t.more(a)[0]
	t.first++
	if t.first == t.end {
		t.release(a)
	}
	return true
}

// remove deletes a timer, if it exists, and reports whether any timer is left.
func (t *timers) remove(at int64, a *memory.Arena) bool {
	if at == t.next {
		return t.pop(a)
	}
	i, found := t.search(at, a)
	if !found {
		return true
	}
	if t.useTree(a) {
		t.removeFromTree(i, a)
		return true
	}
	l := t.more(a)
	if len(l) == 1 {
		t.release(a)
		return true
	}
	// Even the last timer is removed only from a writable list, so that insert never appends over
	// data that a snapshot reads.
	t.makeWritable(len(l), a)
	l = t.more(a)
	copy(l[i:], l[i+1:])
	t.end--
	return true
}

// release frees the list.
func (t *timers) release(a *memory.Arena) {
	if t.inTree {
		t.tree(a).Free()
	}
	a.Free(t.list)
	t.list = 0
	t.first = 0
	t.end = 0
	t.inTree = false
}

// AppendTimers appends the snapshot encoding of timers, which must be ascending and at least one.
func AppendTimers(dst []byte, times ...int64) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(times)))
	for _, at := range times {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(at))
	}
	return dst
}

// ParseTimers appends to times the timers of a value that a store has encoded, or none for nil.
func ParseTimers(times []int64, value []byte) []int64 {
	for _, k := binary.Uvarint(value); k < len(value); k += 8 {
		times = append(times, int64(binary.LittleEndian.Uint64(value[k:])))
	}
	return times
}

func (t *timers) encode(dst []byte, v memory.View) []byte {
	dst = binary.AppendUvarint(dst, uint64(t.count()))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(t.next))
	if t.inTree {
		for p := range sequence.All(t.list, v, 8) {
			dst = binary.LittleEndian.AppendUint64(dst, *(*uint64)(p))
		}
	} else if t.list != 0 {
		for _, at := range words(v.Bytes(t.list, int(t.end)*8))[t.first:] {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(at))
		}
	}
	return dst
}

// EarliestTimer returns the first time in a value that Peek has returned for a timer field.
func EarliestTimer(encoded []byte) int64 {
	_, countBytes := binary.Uvarint(encoded)
	return int64(binary.LittleEndian.Uint64(encoded[countBytes:]))
}

var errTimers = errors.New("malformed timers")

func (t *timers) load(src []byte, a *memory.Arena) error {
	n, k := binary.Uvarint(src)
	// The upper bound keeps 8*n from overflowing.
	isValidCount := k > 0 && n > 0 && n <= uint64(len(src))
	if !isValidCount || uint64(len(src)-k) != 8*n {
		return fmt.Errorf("%w: their length of %d bytes does not match their count", errTimers, len(src))
	}
	src = src[k:]
	at := func(i uint64) int64 { return int64(binary.LittleEndian.Uint64(src[8*i:])) }
	for i := uint64(1); i < n; i++ {
		if at(i-1) >= at(i) {
			return fmt.Errorf("%w: not in ascending order", errTimers)
		}
	}
	t.init(at(0))
	if n == 1 {
		return nil
	}
	t.list = a.Alloc(int(n-1) * 8)
	t.end = uint32(n - 1)
	for i, l := 0, t.more(a); i < len(l); i++ {
		l[i] = at(uint64(i) + 1)
	}
	return nil
}
