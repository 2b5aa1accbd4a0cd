package spill

import (
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
)

// floor lets the scans of a collection begin after its deleted first rows. A queue would otherwise pass all
// its tombstones to find its first row. Floors are only kept in memory.
type floor struct {
	// The only rows before position are those of early, which is sorted. A priority queue adds such rows
	// and soon removes them again.
	position string
	early    []string
}

// maxFloors bounds the size of Store.floors, and maxEarly that of floor.early.
const maxFloors, maxEarly = 1 << 12, 64

// name identifies a collection. After a rescale, several key groups may have the same id.
type name struct {
	group int
	id    uint64
}

// added records a new row. f may be nil.
func (f *floor) added(position []byte) {
	if f == nil || string(position) >= f.position {
		return
	}
	i, _ := slices.BinarySearch(f.early, string(position))
	f.early = slices.Insert(f.early, i, string(position))
	if len(f.early) > maxEarly {
		f.position, f.early = f.early[maxEarly], f.early[:maxEarly]
	}
}

// removed records the deletion of a row. f may be nil.
func (f *floor) removed(position []byte) {
	if f != nil {
		f.early = slices.DeleteFunc(f.early, func(p string) bool { return p == string(position) })
	}
}

// floorOf returns the floor of a collection. To create it, it may forget that of another collection.
func (s *Store) floorOf(n name) *floor {
	if s.floors[n] == nil {
		for other := range s.floors {
			if len(s.floors) < maxFloors {
				break
			}
			delete(s.floors, other)
		}
		s.floors[n] = &floor{}
	}
	return s.floors[n]
}

// scanFromFloor is scan with the help of the collection's floor, which it raises.
func (s *Store) scanFromFloor(group int, id uint64, from, to []byte, fn func(entry.Row) bool) {
	f := s.floorOf(name{group, id})
	for _, position := range f.early {
		if position < string(from) || to != nil && position >= string(to) {
			continue
		}
		s.key = rowKey(s.key, group, id, []byte(position))
		value, err := s.Table.Get(s.key)
		s.Host.Check(err)
		r, err := parseRow(s.key, value)
		s.Host.Check(err)
		if !fn(r) {
			return
		}
	}
	first := string(from) <= f.position
	if first {
		from = []byte(f.position)
	}
	s.scan(group, id, from, to, func(r entry.Row) bool {
		if first {
			f.position, first = string(r.Position), false
		}
		return fn(r)
	})
}
