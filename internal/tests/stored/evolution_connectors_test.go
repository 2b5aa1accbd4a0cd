//go:build long

package stored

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

// commitSales fails in the first run, so that the restored run finds uncommitted output.
func commitSales[T comparable](r *saleRun, values ...T) error {
	if !r.restored {
		return connector.Fatal(errCommit)
	}
	see(r, values...)
	return nil
}

// saleSource stores the record as its split and as the state of its enumerator. It emits nothing.
type saleSource[S, E saleVersion] struct {
	r        *saleRun
	assigned func()
}

// newSaleSource also makes the first run wait until the reader has its split.
func newSaleSource[S, E saleVersion](r *saleRun) connector.Source[int, S, E] {
	assigned := make(chan struct{})
	stream.To(stream.Map(r.in, func(int64) int {
		if !r.restored {
			<-assigned
		}
		return 0
	}), "wait", connector.Discard[int]())
	return saleSource[S, E]{r, sync.OnceFunc(func() { close(assigned) })}
}

func (saleSource[S, E]) Bounded() bool                   { return true }
func (saleSource[S, E]) SplitCodec() codec.Codec[S]      { return codecOf[S]() }
func (saleSource[S, E]) EnumeratorCodec() codec.Codec[E] { return codecOf[E]() }

func (s saleSource[S, E]) NewEnumerator(ctx connector.EnumeratorContext[S], restored *E) (connector.Enumerator[S, E], error) {
	if restored != nil {
		see(s.r, *restored)
	}
	return saleEnumerator[S, E]{ctx: ctx, restored: restored != nil}, nil
}

func (s saleSource[S, E]) NewReader(connector.ReaderContext) (connector.Reader[int, S], error) {
	return &saleReader[S]{r: s.r, assigned: s.assigned}, nil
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

type saleEnumerator[S, E saleVersion] struct {
	idle
	ctx      connector.EnumeratorContext[S]
	restored bool
}

func (saleEnumerator[S, E]) AddSplitsBack([]S, int) error { return nil }
func (saleEnumerator[S, E]) Snapshot(int64) (E, error)    { return numberedSale[E](1), nil }

func (e saleEnumerator[S, E]) AddReader(subtask int) error {
	if e.restored {
		return e.ctx.NoMoreSplits(subtask)
	}
	return e.ctx.Assign(subtask, numberedSale[S](1))
}

type saleReader[S saleVersion] struct {
	idle
	r        *saleRun
	assigned func()
	splits   []S
	ended    bool
}

func (r *saleReader[S]) NoMoreSplits() error         { r.ended = true; return nil }
func (r *saleReader[S]) Snapshot(int64) ([]S, error) { return r.splits, nil }

func (r *saleReader[S]) AddSplits(splits []S) error {
	r.splits = splits
	see(r.r, splits...)
	r.assigned()
	return nil
}

func (r *saleReader[S]) Poll(*connector.Output[int]) (connector.Status, error) {
	if r.ended {
		return connector.End, nil
	}
	return connector.Nothing, nil
}

// saleSink stores the record as its committable. It is its own writer and committer.
type saleSink[C saleVersion] struct {
	idle
	r *saleRun
}

func (saleSink[C]) Delivery() connector.Delivery              { return connector.ExactlyOnce }
func (saleSink[C]) CommittableCodec() codec.Codec[C]          { return codecOf[C]() }
func (saleSink[C]) Write(_, _ []int64) error                  { return nil }
func (saleSink[C]) Flush(context.Context) error               { return nil }
func (saleSink[C]) PreCommit(int64) ([]C, error)              { return []C{numberedSale[C](1)}, nil }
func (saleSink[C]) Committed(int64) error                     { return nil }
func (saleSink[C]) Sweep(context.Context, func() error) error { return nil }
func (s saleSink[C]) Commit(_ context.Context, all []C) error { return commitSales(s.r, all...) }

func (s saleSink[C]) NewWriter(connector.SinkContext) (connector.Writer[int64, C], error) {
	return s, nil
}

func (s saleSink[C]) NewCommitter(connector.CommitterContext) (connector.Committer[C], error) {
	return s, nil
}
