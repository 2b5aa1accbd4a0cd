package watermark

import (
	"time"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Generator derives the watermarks of one split from its records. The engine calls it from one
// goroutine. It does not see records without a timestamp or records beyond [Strategy.MaxAhead]. The engine
// passes the latter to further generators, whose watermarks wait for the clock.
type Generator[T any] interface {
	// OnBatch receives one or more records of the split, in order. It returns the number of records
	// that it consumed, which must be at least 1; the engine offers the rest again. If forward is
	// true, the engine emits Current right after the consumed records. Otherwise it emits Current
	// at the job's watermark interval.
	OnBatch(vals []T, times []int64) (taken int, forward bool)
	// Current returns the watermark after the records seen so far, or None if there is no watermark
	// yet. The engine ignores a value below the previous one.
	Current() int64
}

// custom is a Generator without its type.
type custom[T any] struct{ g Generator[T] }

func (c *custom[T]) Current() int64 { return c.g.Current() }

func (c *custom[T]) OnBatch(vals erased.Slice, times []int64) (int, bool) {
	return c.g.OnBatch(erased.Values[T](vals), times)
}

// generatorsOf returns nil if create is nil. Its result returns nil if create does.
func generatorsOf[T any](create func() Generator[T]) func() splittime.Generator {
	if create == nil {
		return nil
	}
	return func() splittime.Generator {
		if g := create(); g != nil {
			return &custom[T]{g}
		}
		return nil
	}
}

// Punctuated returns a generator factory for Custom that reads watermarks from the records
// themselves. punctuate receives each record with its event time and reports whether the record
// carries a watermark. That watermark is emitted before the next record.
func Punctuated[T any](punctuate func(v T, at time.Time) (watermark time.Time, ok bool)) func() Generator[T] {
	return func() Generator[T] { return &punctuated[T]{punctuate, None} }
}

type punctuated[T any] struct {
	punctuate func(T, time.Time) (time.Time, bool)
	current   int64
}

func (g *punctuated[T]) OnBatch(vals []T, times []int64) (int, bool) {
	for i, v := range vals {
		w, ok := g.punctuate(v, time.UnixMilli(times[i]).UTC())
		if m := w.UnixMilli(); ok && m > g.current {
			g.current = m
			return i + 1, true
		}
	}
	return len(vals), false
}

func (g *punctuated[T]) Current() int64 { return g.current }
