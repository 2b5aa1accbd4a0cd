package keylog

import (
	"bytes"
	"cmp"
	"iter"
	"math/bits"
	"slices"

	"github.com/weirstream/weir/internal/state/memory"
)

// Frozen is a log as of a barrier.
type Frozen struct{ records }

// Freeze returns the current records.
func (l *Log) Freeze() Frozen { return Frozen{l.records} }

// since yields the locations and hashes of the records that were appended after a number of snapshots, oldest first.
func (f *Frozen) since(v memory.View, snapshots uint32) iter.Seq2[location, uint32] {
	return func(yield func(location, uint32) bool) {
		if f.count == 0 || f.newest < snapshots {
			return
		}
		first := len(f.blocks) - 1
		for first > 0 && f.blocks[first].snapshots >= snapshots {
			first--
		}
		var r Record
		for block := first; block < len(f.blocks); block++ {
			offset := uint32(0)
			if block == 0 {
				offset = f.start
			}
			for end := f.endOf(block); offset < end; {
				next := f.read(&r, v, block, offset)
				if r.Snapshots >= snapshots && !yield(f.locate(block, offset), r.Hash) {
					return
				}
				offset = next
			}
		}
	}
}

// CountSince returns the number of records that were appended after a number of snapshots.
func (f *Frozen) CountSince(v memory.View, snapshots uint32) (n int) {
	for range f.since(v, snapshots) {
		n++
	}
	return n
}

// Sorted holds records of a Frozen in the order of a snapshot: by hash, and then by key. Its buffers are reused.
type Sorted struct {
	log  *Frozen
	view memory.View
	// An element of order is a hash and then a location.
	order, unsorted []uint64
	starts          []uint32
}

// Reset selects the records of a log that were appended after a number of snapshots.
func (s *Sorted) Reset(f *Frozen, v memory.View, snapshots uint32) {
	s.log, s.view = f, v
	s.unsorted = s.unsorted[:0]
	for at, hash := range f.since(v, snapshots) {
		s.unsorted = append(s.unsorted, uint64(hash)<<32|uint64(at))
	}
	s.sort()
}

// sort distributes the records by the high bits of their hashes, so that most of them have a bucket of their own.
func (s *Sorted) sort() {
	bucketBits := bits.Len(uint(len(s.unsorted)))
	shift, buckets := 64-bucketBits, 1<<bucketBits
	s.starts = slices.Grow(s.starts[:0], buckets+1)[:buckets+1]
	clear(s.starts)
	for _, e := range s.unsorted {
		s.starts[e>>shift]++
	}
	for i := range buckets {
		s.starts[i+1] += s.starts[i]
	}
	// Each element of starts is now the end of its bucket, and moves to the start as that fills.
	s.order = slices.Grow(s.order[:0], len(s.unsorted))[:len(s.unsorted)]
	for _, e := range s.unsorted {
		s.starts[e>>shift]--
		s.order[s.starts[e>>shift]] = e
	}
	for i := range buckets {
		if bucket := s.order[s.starts[i]:s.starts[i+1]]; len(bucket) > 1 {
			slices.SortFunc(bucket, s.compare)
		}
	}
}

func (s *Sorted) compare(a, b uint64) int {
	if a>>32 != b>>32 {
		return cmp.Compare(a, b)
	}
	var x, y Record
	s.read(&x, a)
	s.read(&y, b)
	return bytes.Compare(x.Key, y.Key)
}

func (s *Sorted) read(r *Record, element uint64) {
	block, offset := s.log.resolve(location(element))
	s.log.read(r, s.view, block, offset)
}

// Len returns the number of records.
func (s *Sorted) Len() int { return len(s.order) }

// prefetchLead is the number of records between the prefetch of a record and its use.
const prefetchLead = 8

// Read sets *r to the record i.
func (s *Sorted) Read(r *Record, i int) {
	if later := i + prefetchLead; later < len(s.order) {
		s.log.prefetch(s.view, location(s.order[later]))
	}
	s.read(r, s.order[i])
}

// Release drops the reference to the log, and keeps the buffers.
func (s *Sorted) Release() { s.log, s.view = nil, memory.View{} }
