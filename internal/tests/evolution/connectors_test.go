//go:build long

package evolution

import (
	"context"
	"errors"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
)

func (original) SplitID() string  { return "split" }
func (reordered) SplitID() string { return "split" }
func (added) SplitID() string     { return "split" }
func (removed) SplitID() string   { return "split" }
func (replaced) SplitID() string  { return "split" }
func (retitled) SplitID() string  { return "split" }
func (aliased) SplitID() string   { return "split" }

var errCommit = errors.New("the destination refuses the commit")

// commit fails in the first run, so that the restored run finds uncommitted output.
func commit[T comparable](r *run, values ...T) error {
	if !r.restored {
		return connector.Fatal(errCommit)
	}
	see(r, values...)
	return nil
}

// source stores the record as its split and as the state of its enumerator. It emits nothing.
type source[S, E record] struct {
	r        *run
	assigned func()
}

// newSource also makes the first run wait until the reader has its split.
func newSource[S, E record](r *run) connector.Source[int, S, E] {
	assigned := make(chan struct{})
	stream.To(stream.Map(r.in, func(int64) int {
		if !r.restored {
			<-assigned
		}
		return 0
	}), "wait", connector.Discard[int]())
	return source[S, E]{r, sync.OnceFunc(func() { close(assigned) })}
}

func (source[S, E]) Bounded() bool                   { return true }
func (source[S, E]) SplitCodec() codec.Codec[S]      { return codecOf[S]() }
func (source[S, E]) EnumeratorCodec() codec.Codec[E] { return codecOf[E]() }

func (s source[S, E]) NewEnumerator(ctx connector.EnumeratorContext[S], restored *E) (connector.Enumerator[S, E], error) {
	if restored != nil {
		see(s.r, *restored)
	}
	return enumerator[S, E]{ctx: ctx, restored: restored != nil}, nil
}

func (s source[S, E]) NewReader(connector.ReaderContext) (connector.Reader[int, S], error) {
	return &reader[S]{r: s.r, assigned: s.assigned}, nil
}

// idle has the methods that the connectors of the test ignore.
type idle struct{}

func (idle) Start() error                         { return nil }
func (idle) Close() error                         { return nil }
func (idle) CheckpointComplete(int64) error       { return nil }
func (idle) HandleSplitRequest(int, string) error { return nil }
func (idle) HandleSourceEvent(int, any) error     { return nil }
func (idle) HandleEvent(any) error                { return nil }
func (idle) PauseSplits(_, _ []string) error      { return nil }

type enumerator[S, E record] struct {
	idle
	ctx      connector.EnumeratorContext[S]
	restored bool
}

func (enumerator[S, E]) AddSplitsBack([]S, int) error { return nil }
func (enumerator[S, E]) Snapshot(int64) (E, error)    { return sale[E](1), nil }

func (e enumerator[S, E]) AddReader(subtask int) error {
	if e.restored {
		return e.ctx.NoMoreSplits(subtask)
	}
	return e.ctx.Assign(subtask, sale[S](1))
}

type reader[S record] struct {
	idle
	r        *run
	assigned func()
	splits   []S
	ended    bool
}

func (r *reader[S]) NoMoreSplits() error         { r.ended = true; return nil }
func (r *reader[S]) Snapshot(int64) ([]S, error) { return r.splits, nil }

func (r *reader[S]) AddSplits(splits []S) error {
	r.splits = splits
	see(r.r, splits...)
	r.assigned()
	return nil
}

func (r *reader[S]) Poll(*connector.Output[int]) (connector.Status, error) {
	if r.ended {
		return connector.End, nil
	}
	return connector.Nothing, nil
}

// sink stores the record as its committable. It is its own writer and committer.
type sink[C record] struct {
	idle
	r *run
}

func (sink[C]) Delivery() connector.Delivery              { return connector.ExactlyOnce }
func (sink[C]) CommittableCodec() codec.Codec[C]          { return codecOf[C]() }
func (sink[C]) Write(_, _ []int64) error                  { return nil }
func (sink[C]) Flush(context.Context) error               { return nil }
func (sink[C]) PreCommit(int64) ([]C, error)              { return []C{sale[C](1)}, nil }
func (sink[C]) Committed(int64) error                     { return nil }
func (sink[C]) Sweep(context.Context, func() error) error { return nil }
func (s sink[C]) Commit(_ context.Context, all []C) error { return commit(s.r, all...) }

func (s sink[C]) NewWriter(connector.SinkContext) (connector.Writer[int64, C], error) { return s, nil }

func (s sink[C]) NewCommitter(connector.CommitterContext) (connector.Committer[C], error) {
	return s, nil
}
