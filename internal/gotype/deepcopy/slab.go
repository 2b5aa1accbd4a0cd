package deepcopy

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// slabBytes is the size of an allocation that small values share. A record that user code keeps holds on to all of it.
const slabBytes = 1 << 10

// slab allocates and assigns the values of one type, with the write barriers that its pointers need.
type slab struct {
	slices reflect.Type
	kind   reflect.Kind
	size   uintptr
	// next is the first of the free values that remain.
	next unsafe.Pointer
	free int
	// to and from are variables for reflect.Copy, and toHeader and fromHeader are their memory.
	to, from             reflect.Value
	toHeader, fromHeader *erased.Slice
}

func newSlab(t reflect.Type) *slab {
	s := &slab{slices: reflect.SliceOf(t), kind: t.Kind(), size: t.Size()}
	to := reflect.New(s.slices)
	from := reflect.New(s.slices)
	s.to, s.toHeader = to.Elem(), erased.RawSlice(to.UnsafePointer())
	s.from, s.fromHeader = from.Elem(), erased.RawSlice(from.UnsafePointer())
	return s
}

// allocate returns n zero values. Neither n nor the size of the type may be 0.
func (s *slab) allocate(n int) unsafe.Pointer {
	if n > s.free {
		capacity := int(slabBytes / s.size)
		if n > capacity/2 {
			return reflect.MakeSlice(s.slices, n, n).UnsafePointer()
		}
		s.next = reflect.MakeSlice(s.slices, capacity, capacity).UnsafePointer()
		s.free = capacity
	}
	first := s.next
	s.free -= n
	if s.free > 0 { // A pointer must not point past its allocation.
		s.next = unsafe.Add(first, uintptr(n)*s.size)
	}
	return first
}

// assign copies n values.
func (s *slab) assign(to, from unsafe.Pointer, n int) {
	setSlice(s.toHeader, to, n)
	setSlice(s.fromHeader, from, n)
	reflect.Copy(s.to, s.from)
	*s.toHeader = erased.Slice{}
	*s.fromHeader = erased.Slice{}
}

// assignOne is assign for one value. It needs no reflection for the kinds that most fields have.
func (s *slab) assignOne(to, from unsafe.Pointer) {
	switch s.kind {
	case reflect.String:
		*(*string)(to) = *(*string)(from)
	case reflect.Pointer, reflect.Map:
		*(*unsafe.Pointer)(to) = *(*unsafe.Pointer)(from)
	case reflect.Slice:
		*erased.RawSlice(to) = *erased.RawSlice(from)
	case reflect.Int64, reflect.Uint64, reflect.Float64:
		*(*uint64)(to) = *(*uint64)(from)
	case reflect.Int32, reflect.Uint32, reflect.Float32:
		*(*uint32)(to) = *(*uint32)(from)
	default:
		s.assign(to, from, 1)
	}
}

func setSlice(s *erased.Slice, first unsafe.Pointer, n int) {
	s.SetRawFirst(first)
	s.Len = n
	s.Cap = n
}
