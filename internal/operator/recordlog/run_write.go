package recordlog

import (
	"hash/crc32"
	"math"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/bloom"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
)

// writeBytes is about how many bytes are appended to a file at a time.
const writeBytes = 64 << 10

// RunWriter creates runs. All fields are required.
type RunWriter struct {
	NewFile        func() (heap.LocalFile, error)
	MaxParallelism int
	// IsLive selects the records that the run keeps.
	IsLive func(Position, *Record) bool
	// Wrote is called with each hash of the run and the number of its records. An error ends the writing.
	Wrote func(hash uint32, records int) error
}

// FromSegments writes the live records of segments to a run. It returns nil if there are none.
func (w RunWriter) FromSegments(segments []Segment, v memory.View) (*Run, error) {
	n := 0
	for i := range segments {
		n += segments[i].Len
	}
	records := make([]located, 0, n)
	for i := range segments {
		segments[i].Each(v, func(p Position, r *Record) {
			if !r.Moved() && w.IsLive(p, r) {
				records = append(records, locate(p, r, 0, w.MaxParallelism))
			}
		})
	}
	slices.SortFunc(records, compare)
	return w.write([]*source{{records: records}}, len(records))
}

// FromRuns writes the live records of runs to one run. It returns nil if there are none.
func (w RunWriter) FromRuns(runs []*Run) (*Run, error) {
	var sources []*source
	n := 0
	for _, r := range runs {
		s := &source{run: r, isLive: w.IsLive}
		s.seek(0, math.MaxUint64)
		sources, n = append(sources, s), n+r.Len
	}
	return w.write(sources, n)
}

// write merges sources that have at most a number of records.
func (w RunWriter) write(sources []*source, most int) (*Run, error) {
	file, err := w.NewFile()
	if err != nil {
		return nil, err
	}
	b := newRunBuilder(file, w.MaxParallelism)
	b.filter = bloom.New(int64(most) * filterBits)
	err = merge(sources, func(records []located) error {
		b.filter.Add(uint64(records[0].hash))
		for _, r := range records {
			if err := b.add(r); err != nil {
				return err
			}
		}
		return w.Wrote(records[0].hash, len(records))
	})
	if err == nil {
		err = b.finish()
	}
	if err != nil || b.Len == 0 {
		b.Release()
		return nil, err
	}
	return b.Run, nil
}

// runBuilder writes the file of a run.
type runBuilder struct {
	*Run
	// buf has the bytes after the first written. open is the unfinished block, which ends with them.
	buf     []byte
	written int64
	open    block
}

// newRunBuilder returns the builder of a run without a filter.
func newRunBuilder(file heap.LocalFile, maxParallelism int) runBuilder {
	run := &Run{Oldest: math.MaxInt64, Newest: math.MinInt64, file: file, maxParallelism: maxParallelism}
	run.users = new(atomic.Int32)
	run.users.Store(1)
	return runBuilder{Run: run}
}

// add appends a record. The records with one hash go into one block.
func (b *runBuilder) add(r located) error {
	if r.rank() != b.open.last && b.open.end-b.FileBytes() >= blockBytes {
		b.endBlock()
		if len(b.buf) >= writeBytes {
			if err := b.flush(); err != nil {
				return err
			}
		}
	}
	start := len(b.buf)
	b.buf = append(b.buf, unsafe.Slice((*byte)(unsafe.Pointer(r.Record)), r.Size())...)
	(*Record)(unsafe.Pointer(&b.buf[start])).Note = uint64(r.at)
	b.open.last = r.rank()
	b.open.end += int64(r.Size())
	b.Oldest, b.Newest = min(b.Oldest, r.Time), max(b.Newest, r.Time)
	b.Len++
	return nil
}

func (b *runBuilder) endBlock() {
	b.open.crc = crc32.Checksum(b.buf[b.FileBytes()-b.written:], castagnoli)
	b.blocks = append(b.blocks, b.open)
	b.open.first = uint32(b.Len)
}

func (b *runBuilder) flush() error {
	err := b.file.Append(b.buf)
	b.written += int64(len(b.buf))
	b.buf = b.buf[:0]
	return err
}

func (b *runBuilder) finish() error {
	if b.open.end > b.FileBytes() {
		b.endBlock()
	}
	b.blocks = slices.Clone(b.blocks) // The spare capacity would count against the budget.
	if err := b.flush(); err != nil {
		return err
	}
	return b.file.Seal()
}
