package join

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/state/memory"
)

// A link leads to the newest record of a chain, from which the note of each record links to an older one. The chain ends
// where a position is before the tail of the log, so expired records need no removal. Above the position, a link
// has the number of records that the chain has taken since it was last empty, and a Bloom filter of their hashes.
// The chain is full if that number has reached maxCount. Once a record has searched a full chain, the number is
// searchedCount. The filter has a single bit only if all records have the same hash.
type link uint64

const (
	// positionBits suffices for a thousand segments per second during 34 years.
	positionBits  = 52
	countShift    = positionBits
	maxCount      = 14
	searchedCount = 15
	countMask     = 15 << countShift
	filterShift   = countShift + 4
)

func (k link) position() recordlog.Position { return recordlog.Position(k & (1<<positionBits - 1)) }
func (k link) count() int                   { return int(k & countMask >> countShift) }
func (k link) isFull() bool                 { return k.count() >= maxCount }
func (k link) withCount(n int) link         { return k&^countMask | link(n)<<countShift }

// filterBit uses the high bits of a hash, because its low bits select the bucket.
func filterBit(hash uint32) link { return 1 << (filterShift + hash>>29) }

// filter returns the Bloom filter, in its place.
func (k link) filter() link { return k >> filterShift << filterShift }

// hasOneHash reports whether a chain has a record, and all its records have the same hash.
func (l *log) hasOneHash(k link) bool {
	return bits.OnesCount64(uint64(k.filter())) == 1 && k.position() >= l.tail
}

// leadsTo reports whether a chain may have a record with a hash.
func (l *log) leadsTo(k link, hash uint32) bool {
	return k&filterBit(hash) != 0 && k.position() >= l.tail
}

// push makes a record the newest of a chain.
func (l *log) push(head *link, r located) {
	old := *head
	if old.position() < l.tail {
		old = 0
	}
	r.Note = uint64(old)
	if old.filter() == filterBit(r.Hash) && l.at(old.position()).Hash != r.Hash {
		old |= filterBit(^r.Hash) // The second bit shows that the hashes differ.
	}
	if !old.isFull() {
		old += 1 << countShift
	}
	*head = old>>positionBits<<positionBits | filterBit(r.Hash) | link(r.at)
}

// hasAtLeast reports whether a chain has n records, including those that have expired.
func (l *log) hasAtLeast(k link, n int) bool {
	for ; n > 0 && k.position() >= l.tail; n-- {
		k = link(l.at(k.position()).Note)
	}
	return n == 0
}

// located is a record with its position.
type located struct {
	*recordlog.Record
	at recordlog.Position
}

// chain appends the live records of a chain to dst, oldest first.
func (l *log) chain(dst []located, k link) []located {
	first := len(dst)
	for k.position() >= l.tail {
		r := l.at(k.position())
		if l.isLive(k.position(), r) {
			dst = append(dst, located{r, k.position()})
		}
		k = link(r.Note)
	}
	slices.Reverse(dst[first:])
	return dst
}

// find appends the live records of a chain that have a key and a time in [from, to] to the empty slice dst, in
// the order of their times and then of their arrival.
func (l *log) find(dst []located, k link, hash uint32, key []byte, from, to int64) []located {
	sorted, earliest := true, to
	for l.leadsTo(k, hash) {
		r := l.at(k.position())
		if r.Hash == hash && from <= r.Time && r.Time <= to && l.isLive(k.position(), r) && bytes.Equal(r.Key(), key) {
			dst = append(dst, located{r, k.position()})
			if r.Time > earliest {
				sorted = false
			}
			earliest = r.Time
		}
		next := link(r.Note)
		if next.isFull() {
			prefetchBefore(r, k.position()-next.position())
		}
		k = next
	}
	slices.Reverse(dst)
	if !sorted {
		sortByTime(dst)
	}
	return dst
}

// sortByTime sorts the records of a log by their times, and then by their arrival.
func sortByTime(records []located) {
	slices.SortFunc(records, func(a, b located) int {
		if a.Time != b.Time {
			return cmp.Compare(a.Time, b.Time)
		}
		return cmp.Compare(a.at, b.at)
	})
}

// bucket has a chain for each input, so a record finds its partners and its own chain in one cache line.
type bucket [2]link

const pageBuckets = 1024

// index is the hash table of both logs. It grows by one bucket at a time, so it never pauses the job (Litwin:
// Linear Hashing, 1980). Snapshots do not read it.
type index struct {
	pages []*[pageBuckets]bucket
	// There are round+next buckets. round is a power of 2. The buckets before next have been divided in this
	// round, and use one more bit of the hash.
	round, next uint32
}

func (x *index) len() int { return int(x.round) + int(x.next) }

func (x *index) bytes() int { return len(x.pages) * int(unsafe.Sizeof(*x.pages[0])) }

// at does not index the page, because the check for nil would load its first bytes, which are rarely in the CPU cache.
func (x *index) at(i uint32) *bucket {
	return (*bucket)(unsafe.Add(unsafe.Pointer(x.pages[i/pageBuckets]), uintptr(i%pageBuckets)*unsafe.Sizeof(bucket{})))
}

// of returns the bucket of a hash. The index must not be empty.
func (x *index) of(hash uint32) *bucket {
	i := hash & (2*x.round - 1)
	// The CPU could not predict a branch. undivided has all bits set if there is no bucket i yet.
	undivided := uint32(int32(x.round+x.next-1-i) >> 31)
	return x.at(i - x.round&undivided)
}

// grow adds a bucket, or the first page. It returns the former content of the bucket that it has divided, whose
// records the caller must link again.
func (x *index) grow(pool *memory.Pool) (old bucket, err error) {
	if x.len() == len(x.pages)*pageBuckets {
		page, err := pool.Alloc(int(unsafe.Sizeof(*x.pages[0])))
		if err != nil {
			return old, err
		}
		x.pages = append(x.pages, (*[pageBuckets]bucket)(unsafe.Pointer(&page[0])))
	}
	if x.round == 0 {
		x.round = pageBuckets
		return old, nil
	}
	divided := x.at(x.next)
	old, *divided = *divided, bucket{}
	x.next++
	if x.next == x.round {
		x.round, x.next = 2*x.round, 0
	}
	return old, nil
}

func (x *index) close(pool *memory.Pool) {
	for _, page := range x.pages {
		pool.Free(unsafe.Slice((*byte)(unsafe.Pointer(page)), unsafe.Sizeof(*page)))
	}
	*x = index{}
}
