package stage

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

const (
	// resultBytes is the memory at which an operator passes on its results although their batch is not full.
	resultBytes = 4 << 20
	// measureEvery is the number of small results that are measured together. That many large ones can exceed resultBytes.
	measureEvery = 16
)

// ResultSize measures the memory that the results of an operator refer to, while the operator collects them. It counts
// what recordSize estimates, but for each result, because a sample would miss a sudden large one.
type ResultSize struct {
	recordSize uintptr
	parts      []sizedPart
	// The first measured results have bytes in total, and step more may follow before the next measurement.
	measured, bytes, step int
	// seen holds the addresses of the large values so far, and newest the last of them. largest is the greatest size.
	seen    map[uintptr]struct{}
	newest  uintptr
	largest int
}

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

// NewResultSize returns the size of no results.
func NewResultSize(records *erased.Type) ResultSize {
	s := ResultSize{recordSize: records.Size, step: 1}
	if t := records.Reflect; t.Kind() == reflect.Pointer {
		inner := sizedParts(t.Elem(), 0, sampleDepth, true)
		s.parts = []sizedPart{{kind: reflect.Pointer, unit: int(t.Elem().Size()), inner: inner}}
	} else {
		s.parts = sizedParts(t, 0, sampleDepth, false)
	}
	if len(s.parts) == 0 {
		s.step = batchMax
	}
	return s
}

// sizedParts returns the parts of a type that referencedBytes would count.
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

// Due returns the number of results at which the operator must call IsLarge.
func (s *ResultSize) Due() int { return s.measured + s.step }

// IsLarge reports whether the operator must pass on its results. They must have grown since the last call or Reset.
func (s *ResultSize) IsLarge(results erased.Slice) bool {
	if len(s.parts) == 0 {
		s.measured = results.Len
		return false
	}
	n := results.Len - s.measured
	added := s.measure(s.parts, unsafe.Add(results.RawFirst(), uintptr(s.measured)*s.recordSize), n)
	s.measured = results.Len
	s.bytes += added
	s.step = measureEvery
	if added*measureEvery > n*resultBytes {
		s.step = 1
	}
	// All results may share the largest value, and smaller batches would then save nothing.
	return s.bytes-s.largest >= resultBytes
}

// Reset follows the passing on of the results.
func (s *ResultSize) Reset() {
	if s.largest > 0 {
		clear(s.seen)
	}
	s.measured, s.bytes = 0, 0
	s.newest, s.largest = 0, 0
}

// measure returns the memory of the parts of n records, or of one value of another type, from an address on.
func (s *ResultSize) measure(parts []sizedPart, first unsafe.Pointer, n int) (total int) {
	for i := range parts {
		part := &parts[i]
		field := unsafe.Add(first, part.offset)
		if part.isFlat {
			if sum, bound := sumLengths(field, s.recordSize, n); bound*part.unit < largeValue {
				total += sum * part.unit
				continue
			}
		}
		for record := range uintptr(n) {
			total += s.measurePart(part, unsafe.Add(field, record*s.recordSize))
		}
	}
	return total
}

// sumLengths adds up the lengths of n strings or slices, which are stride bytes apart. No length exceeds bound.
func sumLengths(first unsafe.Pointer, stride uintptr, n int) (sum, bound int) {
	for offset, end := uintptr(0), uintptr(n)*stride; offset < end; offset += stride {
		length := len(*(*string)(unsafe.Add(first, offset))) // A slice begins like a string.
		sum += length
		bound |= length
	}
	return sum, bound
}

func (s *ResultSize) measurePart(part *sizedPart, at unsafe.Pointer) int {
	target, n := *(*unsafe.Pointer)(at), 1
	switch part.kind {
	case reflect.Map:
		n = erased.RawMapLen(at)
	case reflect.Slice, reflect.String:
		n = len(*(*string)(at))
	}
	if target == nil || n == 0 {
		return 0
	}
	bytes := n * (part.unit + s.measure(part.inner, target, 1)) // The first element stands for all.
	if bytes < largeValue {
		return bytes
	}
	return s.countOnce(uintptr(target), bytes)
}

// countOnce returns the size of a large value, or 0 if an earlier result has it too. The results keep their values
// alive, so no other value can have the same address.
func (s *ResultSize) countOnce(address uintptr, bytes int) int {
	if address == s.newest {
		return 0
	}
	s.newest = address
	if _, found := s.seen[address]; found {
		return 0
	}
	if s.seen == nil {
		s.seen = map[uintptr]struct{}{}
	}
	s.seen[address] = struct{}{}
	s.largest = max(s.largest, bytes)
	return bytes
}
