package splitreader

import (
	"fmt"

	"github.com/weirstream/weir/connector"
)

// Reader implements [connector.Reader] on top of SplitReaders. A source can embed it and override
// individual methods.
type Reader[T any, S Split[S]] struct{ *core[T, T, S, S] }

// New creates a reader that uses r for all splits. The reader takes ownership of r and closes it in
// Close.
func New[T any, S Split[S]](ctx connector.ReaderContext, r SplitReader[T, S], opts ...Option) *Reader[T, S] {
	open := func() (SplitReader[T, S], error) { return r, nil }
	own := NewWith(ctx, open, OneFetcher[S](), opts...)
	own.fetchers.own = r
	return own
}

// NewWith creates a reader with as many SplitReaders as the model requires. open creates one
// SplitReader; it is called on the fetcher's goroutine and may block.
func NewWith[T any, S Split[S]](ctx connector.ReaderContext, open func() (SplitReader[T, S], error), m Model[S], opts ...Option) *Reader[T, S] {
	p := positions[T, S]{ctx, &polled{}}
	p.last.position = p.last.describe
	return &Reader[T, S]{newCore[T, T, S, S](ctx, open, m, p, opts)}
}

// positions is the emitter of Reader. It emits records as they were fetched, and uses the split
// itself as the state.
type positions[T any, S Split[S]] struct {
	ctx  connector.ReaderContext
	last *polled
}

func (positions[T, S]) initial(s S) S          { return s }
func (positions[T, S]) split(_ string, s *S) S { return *s }

func (p positions[T, S]) emit(b *Batch[T], s *S, out *connector.Output[T]) (done bool, err error) {
	from, to, n := b.emitted, b.cut(out.Room()), len(b.Vals)
	for ; len(b.bad) > 0 && (to == n || b.bad[0].before < to); b.bad = b.bad[1:] {
		b.bad[0].Split = b.Split
		if err := connector.SetAside(p.ctx.Context(), b.bad[0].BadRecord); err != nil {
			return false, err
		}
	}
	if l := p.last; len(b.Ends) > 0 {
		l.first, l.ends, l.epoch, l.name = len(out.Vals), append(l.ends[:0], b.Ends[from:to]...), b.Epoch, b.Position
		out.SetPositions(l.position)
	}
	switch {
	case to == from:
	case to-from == n && len(out.Vals) == 0: // the whole batch: swap the slices instead of copying
		out.SetSplit(b.Split)
		b.Vals, out.Vals = out.Vals, b.Vals
		b.Times, out.Times = out.Times, b.Times
	default:
		out.SetSplit(b.Split)
		out.Vals = append(out.Vals, b.Vals[from:to]...)
		out.Times = append(out.Times, b.Times[from:to]...)
	}
	if b.emitted = to; to < n {
		*s = (*s).At(b.Ends[to-1], b.Epoch)
		return false, nil
	}
	*s = (*s).At(b.End, b.Epoch)
	return true, nil
}

// polled holds the positions of the last poll, whose batch may already be back with its fetcher.
type polled struct {
	// first is the index in the output of the record that ends at ends[0].
	first int
	ends  []int64
	epoch int64
	name  func(end, epoch int64) string
	// position is the method value of describe, which is allocated once.
	position func(i int) string
}

func (p *polled) describe(i int) string {
	switch i -= p.first; {
	case i < 0 || i >= len(p.ends):
		return "" // A wrapping reader has added the record.
	case p.name == nil:
		return fmt.Sprintf("the position before %d", p.ends[i])
	}
	return p.name(p.ends[i], p.epoch)
}
