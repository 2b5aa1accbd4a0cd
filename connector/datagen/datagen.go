// Package datagen provides a source that computes each record from its index, for load generation,
// tests and examples.
package datagen

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/eventtime/timestamps"
)

// Sequence is a source whose record i is gen(i). Each split stores its next index, so a restore
// resumes at exactly the right record. It implements [connector.Source].
type Sequence[T any] struct {
	abilities
	n int64
	// fill computes the records from the index first on, step apart.
	fill    func(records []T, first, step int64)
	options options
}

type abilities = ability.Declaration

type options struct {
	millis     func(i int64) int64
	perSecond  float64
	interleave bool
	single     bool
	err        error
}

// Option configures a [Sequence].
type Option func(*options)

// Timestamps gives record i the source timestamp at(i). Without Timestamps or [Millis], records
// have no timestamp.
func Timestamps(at func(i int64) time.Time) Option {
	return func(o *options) { o.millis = func(i int64) int64 { return at(i).UnixMilli() } }
}

// Millis is like [Timestamps], but at returns milliseconds since the epoch.
func Millis(at func(i int64) int64) Option {
	return func(o *options) { o.millis = at }
}

// Rate limits the source to perSecond records per second, divided evenly among its subtasks.
// perSecond must be finite and positive. The default is no limit.
func Rate(perSecond float64) Option {
	return func(o *options) {
		if !(perSecond > 0) || math.IsInf(perSecond, 1) {
			o.err = fmt.Errorf("datagen: invalid rate of %v records per second; use a finite number above 0", perSecond)
			return
		}
		o.perSecond = perSecond
	}
}

// Interleaved distributes indices round-robin: subtask s of p generates s, s+p, s+2p and so on, so
// that all subtasks are at about the same index. By default each subtask has one contiguous range.
// An unbounded sequence is always interleaved.
func Interleaved() Option { return func(o *options) { o.interleave = true } }

// Source returns a source of the records gen(0) to gen(n-1). It is unbounded if n is negative. When
// the job first starts, the indices are divided into one split per subtask; the job may later be
// restored at another parallelism.
//
// gen must depend only on i. Several subtasks call it concurrently, and it is called again for the
// same i after a failure.
func Source[T any](n int64, gen func(i int64) T, opts ...Option) *Sequence[T] {
	s := Batches(n, func(records []T, i, step int64) {
		for j := range records {
			records[j] = gen(i)
			i += step
		}
	}, opts...)
	if gen == nil {
		s.options.err = fmt.Errorf("datagen: the generator function passed to Source is nil")
	}
	return s
}

// Batches is like [Source], but fill computes many records in place, which is faster for large
// records. It must set records[j] to the record with the index first + j*step. The slice holds
// earlier records, so fill must overwrite every field, and must not keep the slice.
func Batches[T any](n int64, fill func(records []T, first, step int64), opts ...Option) *Sequence[T] {
	s := &Sequence[T]{n: n, fill: fill}
	for _, opt := range opts {
		opt(&s.options)
	}
	if s.options.millis == nil && n != 0 {
		s.abilities = ability.Declare(s, ability.Private{Timestamps: timestamps.Absent})
	}
	if fill == nil {
		s.options.err = fmt.Errorf("datagen: the function passed to Batches is nil")
	}
	return s
}

// FromSlice returns a source of the values in vals, in order. It has one split, so one subtask
// reads all values at any parallelism. The slice must not change afterwards. If a job is restored
// with a longer slice, it resumes at the index where it had stopped.
func FromSlice[T any](vals []T, opts ...Option) *Sequence[T] {
	s := Source(int64(len(vals)), func(i int64) T { return vals[i] }, opts...)
	s.options.single = true
	return s
}

// Bounded reports whether the sequence is finite.
func (s *Sequence[T]) Bounded() bool { return s.n >= 0 }

// SplitCodec returns the codec of splits.
func (s *Sequence[T]) SplitCodec() codec.Codec[Split] { return splitCodec{} }

// EnumeratorCodec returns the codec of the enumerator's state.
func (s *Sequence[T]) EnumeratorCodec() codec.Codec[Enumeration] { return inputCodec{records: s.n} }

// NewEnumerator creates the enumerator. It returns an error if an option is invalid.
func (s *Sequence[T]) NewEnumerator(ctx connector.EnumeratorContext[Split], restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	if s.options.err != nil {
		return nil, s.options.err
	}
	return newEnumerator(ctx, s.n, s.options, restored), nil
}

// NewReader creates the reader of one subtask. It returns an error if an option is invalid.
func (s *Sequence[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, Split], error) {
	if s.options.err != nil {
		return nil, s.options.err
	}
	r := &reader[T]{ctx: ctx, gen: s.fill, millis: s.options.millis, slice: -1}
	if s.options.single {
		r.slice = s.n
	}
	if s.options.perSecond > 0 {
		r.limit = newLimiter(s.options.perSecond/float64(ctx.Parallelism()), ctx.Wake)
	}
	return r, nil
}
