// Package ratelimit limits the rate of any source. Wrap the source with [Limit] and a limiter from
// [PerSecond] or [PerCheckpoint].
package ratelimit

import (
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
)

// Limiter divides a limit among the readers of a source. [Rate] and [Checkpoints] implement it. A
// Rate that is passed to several sources limits their combined rate.
type Limiter interface {
	// Join is called when a reader is created, and returns the reader's share.
	Join(ctx connector.ReaderContext) (Share, error)
}

// Share is one reader's part of a limit. Its methods are called on the reader's goroutine and must
// not block.
type Share interface {
	// Allow returns how many of want records the reader may emit now. If it returns 0, the share
	// must wake the reader when records are allowed again.
	Allow(want int) int
	// Used records that the reader emitted n records. n may exceed the allowance if the source
	// keeps records together. more is true if the reader may have more records available.
	Used(n int, more bool)
	// CheckpointComplete is called when the reader is notified of a completed checkpoint.
	CheckpointComplete()
	// Close releases the share.
	Close()
}

// Source is a source that emits no faster than its limiter allows.
type Source[T any, S connector.Split, E any] struct {
	abilities
	source  connector.Source[T, S, E]
	limiter Limiter
}

type abilities = ability.Declaration

// Limit wraps src so that l limits its rate. Splits, snapshots and metrics are those of src, so you
// can add or remove a limit between two runs of a job.
func Limit[T any, S connector.Split, E any](src connector.Source[T, S, E], l Limiter) *Source[T, S, E] {
	s := &Source[T, S, E]{source: src, limiter: l}
	wrapped := ability.Of(src)
	s.abilities = ability.Declare(s, ability.Private{Timestamps: wrapped.Timestamps, Warnings: wrapped.Warnings, Invalid: wrapped.Invalid})
	return s
}

// Bounded reports whether the wrapped source is bounded.
func (s *Source[T, S, E]) Bounded() bool { return s.source.Bounded() }

// SplitCodec returns the split codec of the wrapped source.
func (s *Source[T, S, E]) SplitCodec() codec.Codec[S] { return s.source.SplitCodec() }

// EnumeratorCodec returns the enumerator codec of the wrapped source.
func (s *Source[T, S, E]) EnumeratorCodec() codec.Codec[E] { return s.source.EnumeratorCodec() }

// NewEnumerator creates the enumerator of the wrapped source.
func (s *Source[T, S, E]) NewEnumerator(ctx connector.EnumeratorContext[S], restored *E) (connector.Enumerator[S, E], error) {
	return s.source.NewEnumerator(ctx, restored)
}

// MayReload implements [connector.Reloader] for the wrapped source.
func (s *Source[T, S, E]) MayReload() bool {
	return ability.Of(s.source).MayReload()
}

// ReportsBacklog implements [connector.BacklogReporter] for the wrapped source.
func (s *Source[T, S, E]) ReportsBacklog() bool {
	return ability.Of(s.source).ReportsBacklog()
}

// NewReader creates a reader of the wrapped source and limits its rate.
func (s *Source[T, S, E]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, S], error) {
	share, err := s.limiter.Join(ctx)
	if err != nil {
		return nil, err
	}
	inner, err := s.source.NewReader(ctx)
	if err != nil {
		share.Close()
		return nil, err
	}
	return &reader[T, S]{inner, share}, nil
}

// CanRewind implements connector.Rewinder for the source.
func (s *Source[T, S, E]) CanRewind() bool {
	return ability.Of(s.source).CanRewind()
}

// ReassignSplits implements connector.SplitReassigner for the source.
func (s *Source[T, S, E]) ReassignSplits() bool {
	return ability.Of(s.source).ReassignSplits()
}

// InProcess implements connector.ProcessBound for the source.
func (s *Source[T, S, E]) InProcess() (reason string, ok bool) {
	return ability.Of(s.source).InProcess()
}

// AppendEvent implements connector.EventCodec for the source. If the source has no EventCodec, the
// error wraps errors.ErrUnsupported.
func (s *Source[T, S, E]) AppendEvent(dst []byte, event any) ([]byte, error) {
	return ability.Of(s.source).Events.AppendEvent(dst, event)
}

// DecodeEvent implements connector.EventCodec for the source.
func (s *Source[T, S, E]) DecodeEvent(src []byte) (any, error) {
	return ability.Of(s.source).Events.DecodeEvent(src)
}

type reader[T any, S connector.Split] struct {
	connector.Reader[T, S]
	share Share
}

func (r *reader[T, S]) Poll(out *connector.Output[T]) (connector.Status, error) {
	allowed := r.share.Allow(out.Room())
	if allowed == 0 {
		return connector.Held, nil
	}
	out.Limit(allowed)
	status, err := r.Reader.Poll(out)
	r.share.Used(len(out.Vals), status == connector.More)
	return status, err
}

// CaughtUp implements connector.CatchUpReporter for the source's reader.
func (r *reader[T, S]) CaughtUp(split string) (time.Time, bool) {
	return connector.CaughtUp(r.Reader, split)
}

func (r *reader[T, S]) CheckpointComplete(checkpoint int64) error {
	r.share.CheckpointComplete()
	return r.Reader.CheckpointComplete(checkpoint)
}

func (r *reader[T, S]) Close() error {
	r.share.Close()
	return r.Reader.Close()
}

// InitialBacklog implements connector.LoadReporter for the source's reader.
func (r *reader[T, S]) InitialBacklog() (records int64, ok bool) {
	return connector.InitialBacklog(r.Reader)
}
