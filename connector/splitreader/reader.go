package splitreader

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/emitted"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
)

// Reader implements [connector.Reader] on top of SplitReaders. A source can embed it and override
// individual methods.
type Reader[T any, S Split[S]] struct {
	*control
	*typed[T, S]
}

// New creates a reader that uses r for all splits. The reader takes ownership of r and closes it in
// Close.
//
//go:noinline
func New[T any, S Split[S]](ctx connector.ReaderContext, r SplitReader[T, S], opts ...Option) *Reader[T, S] {
	open := func() (SplitReader[T, S], error) { return r, nil }
	own := NewWith(ctx, open, OneFetcher[S](), opts...)
	own.core.fetchers.own = r
	return own
}

// NewWith creates a reader with as many SplitReaders as the model requires. open creates one
// SplitReader; it is called on the fetcher's goroutine and may block.
func NewWith[T any, S Split[S]](ctx connector.ReaderContext, open func() (SplitReader[T, S], error), m Model[S], opts ...Option) *Reader[T, S] {
	c := coreOf(ctx, open, m, opts)
	c.hooks = positionHooks[S](c)
	return &Reader[T, S]{&control{c}, &typed[T, S]{c}}
}

// positionHooks returns the hooks of a Reader, which uses the split itself as the state.
//
//go:noinline
func positionHooks[S Split[S]](c *core) hooks {
	p := &positions{ctx: c.ctx, records: c.fetchers.elements, advance: func(state any, position, epoch int64) {
		s := state.(*S)
		*s = (*s).At(position, epoch)
	}}
	p.moved = map[string]bool{}
	if observer, ok := c.ctx.(emitted.Context); ok {
		p.observe, p.emitting = observer.Moved, observer.Emitting
	}
	p.last.position = p.last.describe
	return hooks{
		initial: func(s connector.Split) any { return new(s.(S)) },
		split:   func(_ string, state any) connector.Split { return *state.(*S) },
		emit:    p.emit,
	}
}

// positions emits records as they were fetched, and advances their split.
type positions struct {
	ctx     connector.ReaderContext
	records *erased.Type
	advance func(state any, position, epoch int64)
	// observe is emitted.Context.Moved, or nil.
	observe func(split string, position int64)
	// emitting is emitted.Context.Emitting.
	emitting func(split string, ends []int64)
	last     polled
	// moved has the ids of the unfinished splits that this reader has advanced to a position other than 0.
	moved map[string]bool
}

const blankBatchWarning = "a SplitReader has named a split in a batch without records whose End and Epoch are 0, " +
	"so the split keeps its position; if it has returned to position 0, as after a truncation, a restore loses " +
	"records unless that batch has an Epoch other than 0; otherwise set Batch.End, or leave Batch.Split empty"

// track notes whether a batch leaves its split at position 0. It warns once if a blank batch may be meant as a return
// to that position, because an End of 0 looks like one that was never set.
func (p *positions) track(b *anyBatch) {
	// An Epoch without records is how a reader returns to position 0, so a blank batch after it loses nothing. After
	// records, an End of 0 is a position within a later epoch, such as the start of the next block of a file.
	hasInput := len(b.Vals) > 0 || len(b.bad) > 0
	moves := b.End != 0 || b.Epoch != 0 && hasInput
	switch {
	case !b.Finished && moves:
		p.moved[b.Split] = true
		return
	case !b.Finished && isBlank(b) && p.moved[b.Split] && health.FirstTime(p.ctx.Context(), blankBatchWarning):
		p.ctx.Logger().Warn(blankBatchWarning, "split", b.Split)
	}
	delete(p.moved, b.Split)
}

func (p *positions) emit(b *anyBatch, state any, out *anyOutput) (done bool, err error) {
	p.track(b)
	if isBlank(b) {
		return true, nil
	}
	from := b.emitted
	to := cutBatch(b, out.Room())
	n := len(b.Vals)
	for ; len(b.bad) > 0 && (to == n || b.bad[0].before < to); b.bad = b.bad[1:] {
		b.bad[0].Split = b.Split
		if err := connector.SetAside(p.ctx.Context(), b.bad[0].BadRecord); err != nil {
			return false, err
		}
	}
	l := &p.last
	if len(b.Ends) > 0 {
		l.first = len(out.Vals)
		l.ends = append(l.ends[:0], b.Ends[from:to]...)
		l.epoch = b.Epoch
		l.name = b.Position
		out.SetPositions(l.position)
		if p.emitting != nil {
			p.emitting(b.Split, l.ends)
		}
	}
	switch {
	case to == from:
	case to-from == n && len(out.Vals) == 0: // the whole batch: swap the slices instead of copying
		out.SetSplit(b.Split)
		b.Vals, out.Vals = out.Vals, b.Vals
		b.Times, out.Times = out.Times, b.Times
	default:
		out.SetSplit(b.Split)
		copyRecords(out, b, from, to, p.records)
	}
	b.emitted = to
	if to < n {
		p.moveTo(b, state, b.Ends[to-1])
		return false, nil
	}
	p.moveTo(b, state, b.End)
	return true, nil
}

// moveTo advances the split of a batch.
func (p *positions) moveTo(b *anyBatch, state any, position int64) {
	p.advance(state, position, b.Epoch)
	if p.observe != nil {
		p.observe(b.Split, position)
	}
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
	i -= p.first
	switch {
	case i < 0 || i >= len(p.ends):
		return "" // A wrapping reader has added the record.
	case p.name == nil:
		return fmt.Sprintf("the position before %d", p.ends[i])
	}
	return p.name(p.ends[i], p.epoch)
}
