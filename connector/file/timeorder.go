package file

import (
	"cmp"
	"context"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/watermark"
)

const (
	// previewRecords is how many records are read from the beginning of a split. One would do, but it may lack a
	// timestamp or exceed MaxAhead, and a split without a first watermark is read before all others.
	previewRecords = 16
	// previewers is how many splits are opened at once. At 150 ms per file in an object storage, 10,000 files take 3 minutes.
	previewers = 8
	// largeFile is the size above which only as many files are previewed at once as the source has readers. A preview
	// can need the memory of a reader: a Parquet page with 1,024 values of 100 kB takes 100 MB, for any number of records.
	largeFile = 8 << 20
)

// previewFunc reads the first records of a part. Its results are the arguments of frontier.Order.First.
type previewFunc func(*Part) (records any, times []int64)

// previewOf returns the previewFunc of a format. It ignores errors, which the reader of the split reports.
//
//go:noinline
func previewOf[T any](format Format[T]) previewFunc {
	return func(p *Part) (any, []int64) {
		var b splitreader.Batch[T]
		r, err := format.Open(p)
		if err != nil {
			return nil, nil
		}
		defer r.Close()
		for len(b.Vals) == 0 && err == nil && p.ctx.Err() == nil {
			err = r.Read(&b, previewRecords)
		}
		return &b.Vals, b.Times
	}
}

// timeOrder orders the splits by their first event times. It is not stored, because the next attempt may
// have another strategy.
type timeOrder struct {
	*frontier.Order
	preview previewFunc
	// first holds, for each unassigned split, a watermark that precedes its records.
	first map[Split]int64
	// previewing is true while first is incomplete. No split is assigned then.
	previewing bool
	// backlogEnd is the highest first watermark in the attempt's first listing, or watermark.None if that listing had
	// incomplete files. A file that appears later is not expected to begin before it.
	backlogEnd int64
	sorted     bool // the first listing has been sorted
}

// newTimeOrder returns nil unless the source makes watermarks.
func newTimeOrder(ctx context.Context, preview previewFunc) *timeOrder {
	order := frontier.OrderOf(ctx)
	if order == nil {
		return nil
	}
	order.Hold(watermark.None, false)
	return &timeOrder{Order: order, preview: preview, first: map[Split]int64{}, backlogEnd: watermark.None}
}

// serveQueue continues the assignment after splits were added to the queue. With a timeOrder, it first reads their first
// records and sorts the queue.
func (e *enumerator) serveQueue() error {
	o := e.order
	if o == nil || o.previewing {
		return e.serveWaiting()
	}
	known := make(map[Split]int64, len(e.unassigned))
	var unknown []Split
	for _, s := range e.unassigned {
		if first, ok := o.first[s]; ok {
			known[s] = first
		} else {
			unknown = append(unknown, s)
		}
	}
	o.first = known
	if len(unknown) > 0 {
		e.startPreview(unknown)
		return nil
	}
	slices.SortStableFunc(e.unassigned, func(a, b Split) int { return cmp.Compare(o.first[a], o.first[b]) })
	if !o.sorted && len(e.writing) == 0 && len(e.unassigned) > 0 {
		o.backlogEnd = o.first[e.unassigned[len(e.unassigned)-1]]
	}
	o.sorted = true
	e.holdEventTime()
	return e.serveWaiting()
}

func (e *enumerator) startPreview(splits []Split) {
	o := e.order
	o.previewing = true
	o.Hold(watermark.None, false)
	if !o.sorted {
		e.ctx.Logger().Info("file source reads the first records of each split, to order the splits by event time", "splits", len(splits))
	}
	firsts := make([]int64, len(splits))
	large := make(chan struct{}, e.ctx.Parallelism())
	preview := func(ctx context.Context, s Split) int64 {
		if s.Size > largeFile {
			large <- struct{}{} // Each holder ends with ctx.
			defer func() { <-large }()
		}
		return e.firstWatermark(ctx, s)
	}
	e.ctx.CallAsync(func(ctx context.Context) (any, error) {
		var next atomic.Int64
		var running sync.WaitGroup
		for range min(previewers, len(splits)) {
			running.Go(func() {
				for i := next.Add(1) - 1; i < int64(len(splits)) && ctx.Err() == nil; i = next.Add(1) - 1 {
					firsts[i] = preview(ctx, splits[i])
				}
			})
		}
		running.Wait()
		return nil, ctx.Err()
	}, func(_ any, err error) error {
		if err != nil {
			return err
		}
		for i, s := range splits {
			o.first[s] = firsts[i]
		}
		o.previewing = false
		return e.serveQueue()
	}, 0, 0)
}

// firstWatermark returns a watermark that precedes the unread records of a split. Whatever fails gives watermark.None,
// so that the split is assigned first, and its reader handles the failure.
func (e *enumerator) firstWatermark(ctx context.Context, s Split) (first int64) {
	first = watermark.None
	defer func() {
		if cause := recover(); cause != nil {
			e.ctx.Logger().Warn("a panic ended the search for the first event time of a split, so the split is read first",
				"split", s.SplitID(), "panic", printable.Value(cause), "stack", string(debug.Stack()))
		}
	}()
	p := NewPart(ctx, e.storage, s, e.config.compression)
	p.charset = e.config.charset
	p.undecodable = func(int64, []byte, error) error { return nil }
	if records, times := e.order.preview(p); len(times) > 0 {
		first = e.order.First(records, times)
	}
	return first
}

// assignNext assigns the first split of the queue.
func (e *enumerator) assignNext(subtask int) error {
	next := e.unassigned[0]
	e.unassigned, e.backlog = e.unassigned[1:], e.backlog-1
	if e.order == nil {
		return e.ctx.Assign(subtask, next)
	}
	if err := e.order.Assign(e.order.first[next], func() error { return e.ctx.Assign(subtask, next) }); err != nil {
		return err
	}
	e.holdEventTime()
	return nil
}

// holdEventTime holds event time at the first split of the sorted queue.
func (e *enumerator) holdEventTime() {
	hold := watermark.End
	if len(e.unassigned) > 0 {
		hold = e.order.first[e.unassigned[0]]
	}
	e.order.Hold(hold, hold <= e.order.backlogEnd)
}
