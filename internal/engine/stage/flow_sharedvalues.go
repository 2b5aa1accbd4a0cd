package stage

import (
	"maps"
	"reflect"
)

const (
	// largeValue is the size from which it matters whether records share a string, slice or map. Smaller values leave
	// room for full batches: 32 MB hold 8,000 of them.
	largeValue = 4 << 10
	// comparedRecords is how many records of a batch are searched for the large values of a sample. If the records
	// refer to one of ten tables at random, each table appears about six times.
	comparedRecords = 64
)

// valueID identifies the memory of a string, slice or map.
type valueID struct {
	// pointer is only compared. It keeps the value alive, because a new value could otherwise get the same address.
	pointer any
	length  int
}

func idOfValue(v reflect.Value) valueID { return valueID{v.UnsafePointer(), v.Len()} }

// sharedValues divides the memory of large values among the records that refer to them.
type sharedValues struct {
	// references counts the compared records that refer to each value, and earlier does so for the previous sample.
	references, earlier map[valueID]int
}

// measure returns the memory of record i. A large value that ten records of the batch share counts a tenth. It does
// not count if the previous sample had it too, because a longer queue then takes no more memory for it.
func (s *sharedValues) measure(b *Rows, i int) float64 {
	s.references, s.earlier = s.earlier, s.references
	defer clear(s.earlier)
	bytes := measureRecord(b, i, s.count)
	// The record has no large value, so the other records need no search.
	if len(s.references) == 0 {
		return bytes
	}
	first := max(i-comparedRecords/2, 0)
	for other := first; other < min(first+comparedRecords, b.Len()); other++ {
		if other != i {
			measureRecord(b, other, s.count)
		}
	}
	bytes = measureRecord(b, i, s.divide)
	// Values that are not shared must not stay alive. But a lone record can only be compared with the next sample.
	if b.Len() > 1 {
		maps.DeleteFunc(s.references, func(id valueID, n int) bool { return n == 1 && s.earlier[id] == 0 })
	}
	return bytes
}

func (s *sharedValues) count(v reflect.Value) (share float64) {
	if s.references == nil {
		s.references = map[valueID]int{}
	}
	s.references[idOfValue(v)]++
	return 1
}

func (s *sharedValues) divide(v reflect.Value) (share float64) {
	id := idOfValue(v)
	if s.earlier[id] > 0 {
		return 0
	}
	return 1 / float64(max(s.references[id], 1))
}
