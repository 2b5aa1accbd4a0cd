package file

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/watermark"
)

// timeOrder orders the splits by their first watermarks, and holds event time at the earliest split that no reader has.
// The first watermark of a split precedes all its records. It is watermark.None if that is all that can be known.
type timeOrder struct {
	*frontier.Order
	// preview is nil if no file is opened for its time. Event time then waits until all splits are assigned.
	preview previewFunc
	isText  bool // see textFormat
	// first holds the first watermarks of the queue, of growing and of reading, as far as they are known.
	first map[rangeID]int64
	// growing holds, by path, the first range of each file that will be read once it is complete.
	growing map[string]Split
	// reading holds the last split of each subtask, which a restore may return to the queue.
	reading map[int]Split

	// restored holds the times of the snapshot, until all its splits are back in the queue. They apply once checked is
	// true; see checkRestored.
	restored storedTimes
	checked  bool

	// previews is nil unless files are being opened. It is closed when their times are in first.
	previews atomic.Pointer[chan struct{}]
	// backlogEnd is the highest first watermark in the attempt's first listing, or watermark.None if that listing had
	// a growing file without one. A file that appears later is not expected to begin before it.
	backlogEnd int64
	sorted     bool // the first listing has been sorted
}

// orderBy sets e.order, unless the source makes no watermarks. format is a Format of the type records.
func (e *enumerator) orderBy(format any, records reflect.Type, preview previewFunc, restored *Enumeration) {
	order := frontier.OrderOf(e.ctx.Context())
	if order == nil {
		return
	}
	o := &timeOrder{Order: order, first: map[rangeID]int64{}, reading: map[int]Split{}, backlogEnd: watermark.None}
	_, o.isText = format.(textFormat)
	switch {
	case order.First == nil:
	case order.Records != records:
		e.ctx.Logger().Info("event time waits until all files are assigned, because a wrapper of the source changes the type " +
			"of their records; that takes less memory if the file's format or a later operator converts them")
	default:
		o.preview = preview
	}
	if restored != nil && o.preview != nil {
		o.restored = restoreTimes(restored, order.Strategy)
	}
	o.Hold(watermark.None, false)
	e.order = o
}

func (o *timeOrder) isPreviewing() bool { return o != nil && o.previews.Load() != nil }

// awaitPreviews delays a listing. If each listing could add files to those that are being opened, a slow storage would
// never let event time advance. Any goroutine may call it.
func (o *timeOrder) awaitPreviews(ctx context.Context) {
	if o == nil {
		return
	}
	if done := o.previews.Load(); done != nil {
		select {
		case <-*done:
		case <-ctx.Done():
		}
	}
}

// noteGrowing replaces the growing files.
func (e *enumerator) noteGrowing(writing map[string]Info) {
	if e.order == nil {
		return
	}
	e.order.growing = map[string]Split{}
	for path, f := range writing {
		read, _ := e.seen.get(pathDigest(path))
		if willBeRead := read.size == 0 || e.config.reread; willBeRead {
			e.order.growing[path] = e.cut(f)[0]
		}
	}
}

// awaitsGrowing reports whether the pending listing has a growing file whose time is unknown. Event time then stays
// where it was before that file appeared.
func (e *enumerator) awaitsGrowing() bool {
	if e.order == nil {
		return len(e.writing) > 0
	}
	for path := range e.writing {
		if s, ok := e.order.growing[path]; ok && e.order.first[rangeOf(s)] == watermark.None {
			return true
		}
	}
	return false
}

// serveQueue continues the assignment after splits were added to the queue. With a timeOrder, it first finds their first
// watermarks and sorts the queue.
func (e *enumerator) serveQueue() error {
	o := e.order
	if o == nil || o.isPreviewing() {
		return e.serveWaiting()
	}
	if e.checkRestored() {
		return nil
	}
	if unknown := e.collectTimes(); len(unknown) > 0 {
		if !o.sorted {
			e.ctx.Logger().Info("file source reads the first records of each split, to order the splits by event time", "splits", len(unknown))
		}
		e.startPreviews(unknown, func(firsts []int64) {
			for i, s := range unknown {
				o.first[rangeOf(s)] = firsts[i]
			}
		})
		return e.serveWaiting()
	}
	slices.SortStableFunc(e.unassigned, func(a, b Split) int { return cmp.Compare(o.first[rangeOf(a)], o.first[rangeOf(b)]) })
	if !o.sorted && !e.awaitsGrowing() && len(e.unassigned) > 0 {
		o.backlogEnd = o.first[rangeOf(e.unassigned[len(e.unassigned)-1])]
	}
	o.sorted = true
	if e.assigning {
		o.restored = nil
	}
	e.holdEventTime()
	return e.serveWaiting()
}

// checkRestored reports whether it has begun to compare one restored time with its file. The name of a strategy does not
// show that a timestamp function or the time zone of a format has changed, and a time that is too late would make
// records late.
func (e *enumerator) checkRestored() bool {
	o := e.order
	if o.checked || len(o.restored) == 0 {
		return false
	}
	i := slices.IndexFunc(e.unassigned, func(s Split) bool {
		_, ok := o.restored[digestOfRange(s)]
		return ok
	})
	if i < 0 {
		return false
	}
	sample := e.unassigned[i]
	e.startPreviews([]Split{sample}, func(firsts []int64) {
		o.checked = true
		if firsts[0] != o.restored[digestOfRange(sample)] {
			o.restored = nil
			o.first[rangeOf(sample)] = firsts[0]
		}
	})
	return true
}

// collectTimes rebuilds o.first for the present splits, and returns those that must be opened for it.
func (e *enumerator) collectTimes() (unknown []Split) {
	o := e.order
	before := o.first
	o.first = make(map[rangeID]int64, len(e.unassigned))
	for _, s := range o.reading {
		o.first[rangeOf(s)] = before[rangeOf(s)]
	}
	collect := func(s Split, isWorthOpening bool) {
		first, known := before[rangeOf(s)]
		if !known && o.checked {
			first, known = o.restored[digestOfRange(s)]
		}
		switch {
		case known:
			o.first[rangeOf(s)] = first
		case isWorthOpening && o.preview != nil && s.Size > 0:
			unknown = append(unknown, s)
		default:
			o.first[rangeOf(s)] = watermark.None
		}
	}
	// While the source keeps up with its files, each goes to a waiting reader at once, so their order does not matter.
	keepsUp := o.sorted && len(e.unassigned) <= len(e.waiting)
	for _, s := range e.unassigned {
		collect(s, !keepsUp)
	}
	for _, s := range o.growing {
		collect(s, true)
	}
	return unknown
}

// startPreviews holds event time until store has received the first watermarks of the splits.
func (e *enumerator) startPreviews(splits []Split, store func(firsts []int64)) {
	done, readers := make(chan struct{}), e.ctx.Parallelism()
	e.order.previews.Store(&done)
	e.order.Hold(watermark.None, false)
	e.ctx.CallAsync(func(ctx context.Context) (any, error) {
		return e.firstWatermarks(ctx, splits, readers), ctx.Err()
	}, func(firsts any, err error) error {
		if err != nil {
			return err
		}
		store(firsts.([]int64))
		e.order.previews.Store(nil)
		close(done)
		return e.serveQueue()
	}, 0, 0)
}

// awaitsPreviews reports whether no request can be answered yet. Splits that are already sorted need not wait for the
// times of later listings.
func (e *enumerator) awaitsPreviews() bool {
	o := e.order
	if !o.isPreviewing() {
		return false
	}
	if !o.sorted || len(e.unassigned) == 0 {
		return true
	}
	_, known := o.first[rangeOf(e.unassigned[0])]
	return !known
}

// assignNext assigns the first split of the queue.
func (e *enumerator) assignNext(subtask int) error {
	next := e.unassigned[0]
	e.unassigned, e.backlog = e.unassigned[1:], e.backlog-1
	e.reading[subtask] = append(e.reading[subtask], next)
	o := e.order
	if o == nil {
		return e.ctx.Assign(subtask, next)
	}
	o.reading[subtask] = next
	if err := o.Assign(o.first[rangeOf(next)], func() error { return e.ctx.Assign(subtask, next) }); err != nil {
		return err
	}
	if !o.isPreviewing() {
		e.holdEventTime()
	}
	return nil
}

// holdEventTime holds event time at the first split of the sorted queue, or at an earlier growing file.
func (e *enumerator) holdEventTime() {
	o := e.order
	hold := watermark.End
	if len(e.unassigned) > 0 {
		hold = o.first[rangeOf(e.unassigned[0])]
	}
	earliest, earliestPath := watermark.End, ""
	for path, s := range o.growing {
		first := o.first[rangeOf(s)]
		if first < earliest || first == earliest && path < earliestPath {
			earliest, earliestPath = first, path
		}
		if first != watermark.None { // awaitsGrowing covers the others.
			hold = min(hold, first)
		}
	}
	o.Hold(hold, hold <= o.backlogEnd)
	if e.config.every > 0 {
		o.Describe(frontier.Folder{Name: e.config.withStorage(e.config.where()), GrowingFile: earliestPath})
	}
}

// timeNotes returns the note with the first watermarks of the splits that a restore can find unfinished, if any is known.
func (e *enumerator) timeNotes() []Info {
	o := e.order
	if o == nil {
		return nil
	}
	times := storedTimes{}
	maps.Copy(times, o.restored)
	for _, s := range slices.AppendSeq(slices.Clip(e.unassigned), maps.Values(o.reading)) {
		// A failure of the storage also gives watermark.None, so the next start tries again.
		if first, known := o.first[rangeOf(s)]; known && first != watermark.None {
			times[digestOfRange(s)] = first
		}
	}
	if len(times) == 0 {
		return nil
	}
	return []Info{times.note(o.Strategy)}
}
