package recordlog

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/state/keygroup"
)

// located is a record with what decides its place in a snapshot.
type located struct {
	*Record
	at Position
	// hash repeats the record's, which is rarely in the CPU cache.
	hash  uint32
	group uint16
	log   uint8
}

func locate(p Position, r *Record, log uint8, maxParallelism int) located {
	return located{r, p, r.Hash, uint16(keygroup.Group(r.Hash, maxParallelism)), log}
}

func (r *located) rank() uint64 { return rankOf(int(r.group), r.hash) }

// compare orders records by key group, key, log, time and arrival.
func compare(a, b located) int {
	if x, y := a.rank(), b.rank(); x != y {
		return cmp.Compare(x, y)
	}
	return cmp.Or(bytes.Compare(a.Key(), b.Key()), cmp.Compare(a.log, b.log), cmp.Compare(a.Time, b.Time), cmp.Compare(a.at, b.at))
}

// source is a sorted sequence of records: either those in records alone, or the live records of a run.
type source struct {
	// records are the next records. If they include one with a hash, they include all with that hash.
	records []located

	run    *Run
	log    uint8
	isLive func(Position, *Record) bool
	// The blocks in [next, end) are left to read, for the ranks in [from, to).
	next, end int
	from, to  uint64
	buf       []byte
	read      []located
}

// seek selects the records of a run whose ranks are in [from, to).
func (s *source) seek(from, to uint64) {
	s.records, s.from, s.to = nil, from, to
	s.next, s.end = s.run.blockOf(from), min(s.run.blockOf(to)+1, len(s.run.blocks))
}

// ended is the head of a source without records. No key group has that rank.
const ended = math.MaxUint64

// head returns the rank of the next record. It may overwrite the records that have been removed from records.
func (s *source) head() (uint64, error) {
	for len(s.records) == 0 {
		if s.next >= s.end {
			return ended, nil
		}
		if err := s.refill(); err != nil {
			return ended, err
		}
	}
	return s.records[0].rank(), nil
}

func (s *source) refill() error {
	first := s.next
	limit := s.run.offsetOf(first) + scanBytes
	s.next++
	for s.next < s.end && s.run.blocks[s.next].end <= limit {
		s.next++
	}
	s.buf, s.read = s.buf[:0], s.read[:0]
	err := s.run.read(&s.buf, first, s.next, func(_ uint32, record *Record) {
		r := locate(Position(record.Note), record, s.log, s.run.maxParallelism)
		if s.from <= r.rank() && r.rank() < s.to && s.isLive(r.at, record) {
			s.read = append(s.read, r)
		}
	})
	s.records = s.read
	return err
}

// cut removes the records that have the hash of the first.
func (s *source) cut() []located {
	n := 1
	for n < len(s.records) && s.records[n].hash == s.records[0].hash {
		n++
	}
	first := s.records[:n:n]
	s.records = s.records[n:]
	return first
}

// merge calls fn with the records of each hash, all in the order of compare. They are valid only during the call.
func merge(sources []*source, fn func([]located) error) (err error) {
	heads := make([]uint64, len(sources))
	for i, s := range sources {
		if heads[i], err = s.head(); err != nil {
			return err
		}
	}
	var from []int
	var mixed []located
	for {
		least := uint64(ended)
		for _, head := range heads {
			least = min(least, head)
		}
		if least == ended {
			return nil
		}
		from = from[:0]
		for i, head := range heads {
			if head == least {
				from = append(from, i)
			}
		}
		records := sources[from[0]].cut()
		if len(from) > 1 {
			mixed = append(mixed[:0], records...)
			for _, i := range from[1:] {
				mixed = append(mixed, sources[i].cut()...)
			}
			slices.SortFunc(mixed, compare)
			records = mixed
		}
		if err := fn(records); err != nil {
			return err
		}
		for _, i := range from {
			if heads[i], err = sources[i].head(); err != nil {
				return err
			}
		}
	}
}
