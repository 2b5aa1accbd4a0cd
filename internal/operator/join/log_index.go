package join

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/state/memory"
)

// A link leads to the newest record of a chain, from which the note of each record links to an older one. The chain ends
// where a position is before the tail of the log, so expired records need no removal. Above the position, a link
// has the number of records that the chain has taken since it was last empty, and a Bloom filter of their hashes.
// The chain is full if that number has reached maxCount.
type link uint64

const (
	// positionBits suffices for a thousand segments per second during 34 years.
	positionBits = 52
	countShift   = positionBits
	maxCount     = 15
	filterShift  = countShift + 4
)

func (k link) position() recordlog.Position { return recordlog.Position(k & (1<<positionBits - 1)) }
func (k link) count() int                   { return int(k >> countShift & maxCount) }

// filterBit uses the high bits of a hash, because its low bits select the bucket.
func filterBit(hash uint32) link { return 1 << (filterShift + hash>>29) }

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
	*head = old>>filterShift<<filterShift | filterBit(r.Hash) | link(min(old.count()+1, maxCount))<<countShift | link(r.at)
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
	for l.leadsTo(k, hash) {
		r := l.at(k.position())
		if r.Hash == hash && from <= r.Time && r.Time <= to && l.isLive(k.position(), r) && bytes.Equal(r.Key(), key) {
			i := len(dst)
			for dst = append(dst, located{}); i > 0 && dst[i-1].Time < r.Time; i-- {
				dst[i] = dst[i-1]
			}
			dst[i] = located{r, k.position()}
		}
		k = link(r.Note)
	}
	slices.Reverse(dst)
	return dst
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

func (x *index) at(i uint32) *bucket { return &x.pages[i/pageBuckets][i%pageBuckets] }

// of returns the bucket of a hash. The index must not be empty.
func (x *index) of(hash uint32) *bucket {
	i := hash & (2*x.round - 1)
	if i >= x.round+x.next {
		i -= x.round
	}
	return x.at(i)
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
