package stage

import "maps"

// comparedRecords is how many records of a batch are searched for the large values of a sample. If the records refer to
// one of ten tables at random, each table appears about six times.
const comparedRecords = 64

// sharedValues divides the memory of large values among the records that refer to them.
type sharedValues struct {
	// references counts the compared records that refer to each value, and earlier does so for the previous sample.
	references, earlier map[valueID]int
}

// measure returns the memory of record i. A large value that ten records of the batch share counts a tenth. It does
// not count if the previous sample had it too, because a longer queue then takes no more memory for it.
func (s *sharedValues) measure(parts []sizedPart, b *Rows, i int) int {
	s.references, s.earlier = s.earlier, s.references
	defer clear(s.earlier)
	bytes := measureRecord(parts, b, i, s.count)
	// The record has no large value, so the other records need no search.
	if len(s.references) == 0 {
		return bytes
	}
	first := max(i-comparedRecords/2, 0)
	for other := first; other < min(first+comparedRecords, b.Len()); other++ {
		if other != i {
			measureRecord(parts, b, other, s.count)
		}
	}
	bytes = measureRecord(parts, b, i, s.divide)
	// Values that are not shared must not stay alive. But a lone record can only be compared with the next sample.
	if b.Len() > 1 {
		maps.DeleteFunc(s.references, func(id valueID, n int) bool { return n == 1 && s.earlier[id] == 0 })
	}
	return bytes
}

func measureRecord(parts []sizedPart, b *Rows, i int, countLarge largeCounter) int {
	_, counted := measureParts(parts, b.Val(i).Raw(b.Layout.Records.Reflect), countLarge)
	return counted
}

// count is a largeCounter that notes the reference.
func (s *sharedValues) count(id valueID, _, counted int) int {
	if s.references == nil {
		s.references = map[valueID]int{}
	}
	s.references[id]++
	return counted
}

// divide is a largeCounter that follows the calls of count.
func (s *sharedValues) divide(id valueID, all, counted int) int {
	if s.earlier[id] > 0 {
		return 0
	}
	return min(counted, all/max(s.references[id], 1))
}
