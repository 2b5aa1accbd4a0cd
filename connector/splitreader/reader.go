package splitreader

import "github.com/weirstream/weir/connector"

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
	return &Reader[T, S]{newCore[T, T, S, S](ctx, open, m, positions[T, S]{}, opts)}
}

// positions is the emitter of Reader. It emits records as they were fetched, and uses the split
// itself as the state.
type positions[T any, S Split[S]] struct{}

func (positions[T, S]) initial(s S) S          { return s }
func (positions[T, S]) split(_ string, s *S) S { return *s }

func (positions[T, S]) emit(b *Batch[T], s *S, out *connector.Output[T]) (done bool, err error) {
	from, to, n := b.emitted, b.cut(out.Room()), len(b.Vals)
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
