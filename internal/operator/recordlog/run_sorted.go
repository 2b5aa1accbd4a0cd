package recordlog

import (
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/bloom"
	"github.com/weirstream/weir/internal/state/heap"
)

// SortedWriter writes a run from an unknown number of records that arrive in the run's order, as those of a snapshot
// do. The caller must end it with Finish or Abort.
type SortedWriter struct {
	builder runBuilder
	record  []uint64
}

// NewSortedWriter returns a writer that owns an empty file.
func NewSortedWriter(file heap.LocalFile, maxParallelism int) *SortedWriter {
	return &SortedWriter{builder: newRunBuilder(file, maxParallelism)}
}

// Add appends a record, and gives it a position.
func (w *SortedWriter) Add(at Position, key heap.Key, time int64, value []byte) error {
	size, err := Size(key.Encoded, value)
	if err != nil {
		return err
	}
	w.record = slices.Grow(w.record[:0], size/wordBytes)
	scratch := Segment{base: unsafe.Pointer(unsafe.SliceData(w.record)), size: size}
	_, record := scratch.Add(key.Hash, time, key.Encoded, value)
	return w.builder.add(locate(at, record, 0, w.builder.maxParallelism))
}

// Bytes returns the memory that a run of the records so far would need.
func (w *SortedWriter) Bytes() int { return w.builder.Bytes() + w.builder.Len*filterBits/8 }

// Finish returns the run. It reads the file once to fill the filter, whose size is known only now: keeping the hashes
// instead would double the memory of the run. After an error the caller must call Abort.
func (w *SortedWriter) Finish() (*Run, error) {
	if err := w.builder.finish(); err != nil {
		return nil, err
	}
	run := w.builder.Run
	run.filter = bloom.New(int64(run.Len) * filterBits)
	all := &source{run: run, isLive: func(Position, *Record) bool { return true }}
	all.seek(0, math.MaxUint64)
	err := merge([]*source{all}, func(records []located) error {
		run.filter.Add(uint64(records[0].hash))
		return nil
	})
	if err != nil {
		return nil, err
	}
	return run, nil
}

// Abort deletes the file.
func (w *SortedWriter) Abort() { w.builder.Release() }
