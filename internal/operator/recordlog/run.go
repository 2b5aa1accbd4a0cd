package recordlog

import (
	"cmp"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/bloom"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
)

const (
	// A block ends after blockBytes, at the next hash. One read of that size costs little more than the system call. With
	// records of 200 bytes, a run takes 4.4 bytes of memory for each: 2.4 for the list of blocks, and 2 for the filter.
	blockBytes = 2 << 10
	// With filterBits for each record, one in 200 searches for an absent hash reads the file.
	filterBits = 16
	// A scan reads scanBytes at a time.
	scanBytes = 16 << 10
	// RunCost is the memory that any run needs, for the buffers of a scan.
	RunCost = scanBytes * 3 / 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Run is a local file with records of a log, sorted as a snapshot stores them: by key group, hash, key, time and
// arrival. All records with one hash are in one block, so one read finds them. The file has the records as segments
// have them, with the Position in the Note. It never changes and never outlives the process.
//
// One goroutine uses a Run. Share gives another goroutine its own.
type Run struct {
	// Len is the number of records, and Oldest and Newest bound their times. They include expired and taken records.
	Len            int
	Oldest, Newest int64
	// Since is 0 in a new run. Its owner may set it to a time at which the file existed.
	Since int64

	file           heap.LocalFile
	blocks         []block
	filter         bloom.Filter
	maxParallelism int
	// taken has a bit for each record that Take has returned. It is nil before the first.
	taken []uint64
	// users counts this Run and the results of Share.
	users *atomic.Int32
}

// block describes consecutive records of a file.
type block struct {
	// last is the rank of the last record, and end is the offset after it.
	last uint64
	end  int64
	// first is the index of the first record in the run.
	first, crc uint32
}

// rankOf returns the number by which hashes are sorted.
func rankOf(group int, hash uint32) uint64 { return uint64(group)<<32 | uint64(hash) }

// Bytes returns the memory of the run.
func (r *Run) Bytes() int {
	return RunCost + cap(r.blocks)*int(unsafe.Sizeof(block{})) + int(r.filter.Bytes()) + 8*len(r.taken)
}

// FileBytes returns the size of the file.
func (r *Run) FileBytes() int64 { return r.offsetOf(len(r.blocks)) }

// Share returns the run as it is now, for a snapshot. The result must be released too.
func (r *Run) Share() *Run {
	r.users.Add(1)
	shared := *r
	shared.taken = slices.Clone(r.taken)
	return &shared
}

// Release ends the use of the run. The last user deletes the file.
func (r *Run) Release() {
	if r.users.Add(-1) == 0 {
		r.file.Remove()
	}
}

// MayHave is false if no record has a hash. It does not read the file.
func (r *Run) MayHave(hash uint32) bool { return r.filter.MayHave(uint64(hash)) }

// Find calls fn with the records that have a hash, except those that were taken. It appends their block to *buf,
// and the records are valid until that is overwritten. The length of *buf must be a multiple of 8.
func (r *Run) Find(buf *[]byte, hash uint32, fn func(Position, *Record)) error {
	return r.withHash(buf, hash, func(_ uint32, record *Record) { fn(Position(record.Note), record) })
}

// Take is Find, but also removes the records from the run. The results of earlier calls of Share keep them.
func (r *Run) Take(buf *[]byte, hash uint32, fn func(Position, *Record)) error {
	return r.withHash(buf, hash, func(i uint32, record *Record) {
		if r.taken == nil {
			r.taken = make([]uint64, (r.Len+63)/64)
		}
		r.taken[i/64] |= 1 << (i % 64)
		fn(Position(record.Note), record)
	})
}

func (r *Run) withHash(buf *[]byte, hash uint32, fn func(i uint32, record *Record)) error {
	b := r.blockOf(rankOf(keygroup.Group(hash, r.maxParallelism), hash))
	if b == len(r.blocks) {
		return nil
	}
	return r.read(buf, b, b+1, func(i uint32, record *Record) {
		if record.Hash == hash {
			fn(i, record)
		}
	})
}

// blockOf returns the first block that has a rank or a higher one, or else the number of blocks.
func (r *Run) blockOf(rank uint64) int {
	b, _ := slices.BinarySearchFunc(r.blocks, rank, func(b block, rank uint64) int { return cmp.Compare(b.last, rank) })
	return b
}

func (r *Run) offsetOf(b int) int64 {
	if b == 0 {
		return 0
	}
	return r.blocks[b-1].end
}

// read appends the blocks in [first, end) to *buf, and calls fn with each record that was not taken and its index.
func (r *Run) read(buf *[]byte, first, end int, fn func(i uint32, record *Record)) error {
	offset, start := r.offsetOf(first), len(*buf)
	size := int(r.offsetOf(end) - offset)
	*buf = slices.Grow(*buf, size)[:start+size]
	data := (*buf)[start:]
	if err := r.file.ReadAt(data, offset); err != nil {
		return err
	}
	for _, b := range r.blocks[first:end] {
		records := data[:b.end-offset]
		data, offset = data[len(records):], b.end
		if crc32.Checksum(records, castagnoli) != b.crc {
			return r.file.Damaged()
		}
		for i := b.first; len(records) > 0; i++ {
			record := (*Record)(unsafe.Pointer(&records[0]))
			records = records[record.Size():]
			if r.taken == nil || r.taken[i/64]>>(i%64)&1 == 0 {
				fn(i, record)
			}
		}
	}
	return nil
}
