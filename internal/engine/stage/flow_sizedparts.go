package stage

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// This file has the rules for the memory that a record refers to. recordSize and ResultSize both apply them.

const (
	// sizedDepth bounds the nesting that is followed, because a slice can contain itself.
	sizedDepth = 6
	// mapEntryBytes is assumed for what an entry of a map refers to.
	mapEntryBytes = 32
	// largeValue is the size from which it matters whether records share a value. Smaller values leave room for full
	// batches: 32 MB hold 8,000 of them.
	largeValue = 4 << 10
)

// sizedPart is a string, slice, map or pointer at an offset in a value.
type sizedPart struct {
	offset uintptr
	kind   reflect.Kind
	// unit is the size of an element, an entry or a target, and inner has its parts.
	unit  int
	inner []sizedPart
	// isFlat is true for a string, and for a slice without inner parts.
	isFlat bool
}

// partsOfRecord returns the parts of a type of records. It follows a pointer only if the record itself is one.
func partsOfRecord(t reflect.Type) []sizedPart {
	if t.Kind() != reflect.Pointer {
		return sizedParts(t, 0, sizedDepth, false)
	}
	inner := sizedParts(t.Elem(), 0, sizedDepth, true)
	return []sizedPart{{kind: reflect.Pointer, unit: int(t.Elem().Size()), inner: inner}}
}

// sizedParts returns the strings, slices and maps of a type. It follows neither pointers nor interfaces, whose targets
// many records may share and other goroutines may change. If the type itself is that of such a target, it skips
// unexported fields, which a lock may guard.
func sizedParts(t reflect.Type, offset uintptr, depth int, indirect bool) (parts []sizedPart) {
	part := sizedPart{offset: offset, kind: t.Kind(), unit: 1}
	switch {
	case depth == 0:
	case part.kind == reflect.String:
		part.isFlat = true
		parts = append(parts, part)
	case part.kind == reflect.Slice:
		part.unit, part.inner = int(t.Elem().Size()), sizedParts(t.Elem(), 0, depth-1, indirect)
		part.isFlat = len(part.inner) == 0
		parts = append(parts, part)
	case part.kind == reflect.Map:
		part.unit = int(t.Key().Size()+t.Elem().Size()) + mapEntryBytes
		parts = append(parts, part)
	case part.kind == reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() || !indirect {
				parts = append(parts, sizedParts(f.Type, offset+f.Offset, depth-1, indirect)...)
			}
		}
	}
	return parts
}

// valueID identifies the memory of a part.
type valueID struct {
	// pointer is only compared. It keeps the value alive, because a new value could otherwise get the same address.
	pointer unsafe.Pointer
	length  int
}

// A largeCounter returns the bytes of a large value that count for one record, because others may share it. all is the
// size of the value, and counted is what remains of that after the calls for the large values within it.
type largeCounter func(id valueID, all, counted int) int

// measureParts estimates the memory that the parts of a value refer to, and how much of it counts for one record.
func measureParts(parts []sizedPart, value unsafe.Pointer, countLarge largeCounter) (all, counted int) {
	for i := range parts {
		partAll, partCounted := parts[i].measure(value, countLarge)
		all += partAll
		counted += partCounted
	}
	return all, counted
}

// measure is measureParts for one part.
func (p *sizedPart) measure(value unsafe.Pointer, countLarge largeCounter) (all, counted int) {
	at := unsafe.Add(value, p.offset)
	target, n := *(*unsafe.Pointer)(at), 1
	switch p.kind {
	case reflect.Map:
		n = erased.RawMapLen(at)
	case reflect.Slice, reflect.String:
		n = lengthAt(at)
	}
	if target == nil || n == 0 {
		return 0, 0
	}
	// The first element stands for all, so that the cost does not depend on the length.
	all, counted = measureParts(p.inner, target, countLarge)
	all = n * (p.unit + all)
	counted = n * (p.unit + counted)
	if all >= largeValue {
		counted = countLarge(valueID{target, n}, all, counted)
	}
	return all, counted
}

// lengthAt returns the length of a string, or of a slice, which begins like one.
func lengthAt(p unsafe.Pointer) int { return len(*(*string)(p)) }
