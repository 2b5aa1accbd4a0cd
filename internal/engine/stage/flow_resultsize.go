package stage

import (
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

const (
	// resultBytes is the memory at which an operator passes on its results although their batch is not full.
	resultBytes = 4 << 20
	// measureEvery is the number of small results that are measured together. That many large ones can exceed resultBytes.
	measureEvery = 16
)

// ResultSize measures the memory that the results of an operator refer to, while the operator collects them. Unlike
// recordSize, it measures each result, because a sample would miss a sudden large one.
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

// NewResultSize returns the size of no results.
func NewResultSize(records *erased.Type) ResultSize {
	s := ResultSize{recordSize: records.Size, parts: partsOfRecord(records.Reflect), step: 1}
	if len(s.parts) == 0 {
		s.step = batchMax
	}
	return s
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
	added := s.measure(unsafe.Add(results.RawFirst(), uintptr(s.measured)*s.recordSize), n)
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
	if len(s.seen) > 0 {
		clear(s.seen)
	}
	s.measured, s.bytes = 0, 0
	s.newest, s.largest = 0, 0
}

// measure returns the memory of the parts of n records from an address on.
func (s *ResultSize) measure(first unsafe.Pointer, n int) (total int) {
	for i := range s.parts {
		part := &s.parts[i]
		if part.isFlat {
			if sum, bound := sumLengths(unsafe.Add(first, part.offset), s.recordSize, n); bound*part.unit < largeValue {
				total += sum * part.unit
				continue
			}
		}
		for record := range uintptr(n) {
			_, counted := part.measure(unsafe.Add(first, record*s.recordSize), s.countOnce)
			total += counted
		}
	}
	return total
}

// sumLengths adds up the lengths of n strings or slices, which are stride bytes apart. No length exceeds bound.
func sumLengths(first unsafe.Pointer, stride uintptr, n int) (sum, bound int) {
	for offset, end := uintptr(0), uintptr(n)*stride; offset < end; offset += stride {
		length := lengthAt(unsafe.Add(first, offset))
		sum += length
		bound |= length
	}
	return sum, bound
}

// countOnce is a largeCounter that counts nothing of a value that an earlier result has too. The results keep their
// values alive, so no other value can have the same address.
func (s *ResultSize) countOnce(id valueID, _, bytes int) int {
	address := uintptr(id.pointer)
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
