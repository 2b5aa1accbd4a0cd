package remote_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// record is the only record type of the test jobs, which keeps their compilation short.
type record struct {
	// Index is the position in the input and the event time in milliseconds, or the start of a window.
	Index, Key, Value int64
	// Label names the output to which the record belongs.
	Label string
}

const keys = 37

func recordAt(i int64) record { return record{Index: i, Key: i % keys, Value: 1} }

func (r record) key() int64      { return r.Key }
func (r record) value() int64    { return r.Value }
func (r record) time() time.Time { return time.UnixMilli(r.Index) }

// feed is a source of the records from first to end, whose splits take the records in turn. It
// emits a record only when the test has released it.
type feed struct {
	first, end int64
	splits     int
	// padding is the size of a text in each split.
	padding int
	// completed has the attempt and the ID of each checkpoint of whose completion an enumerator was
	// notified. A fenced master and its successor can use the same ID.
	completed sync.Map

	mu       sync.Mutex
	released int64
	// hidden is the number of splits, counted from the last, that discovery does not find yet.
	hidden int
	// stalled makes discovery fail.
	stalled bool
	readers []connector.ReaderContext
}

func newFeed(end int64) *feed { return &feed{end: end, splits: 4} }

// change calls f with the lock held, and wakes the readers.
func (f *feed) change(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	for _, r := range f.readers {
		r.Wake()
	}
}

// release makes the records below an index available.
func (f *feed) release(below int64) *feed {
	f.change(func() { f.released = below })
	return f
}

type split struct {
	Number  int
	Next    int64
	Padding string
}

func (s split) SplitID() string { return strconv.Itoa(s.Number) }

func (f *feed) Bounded() bool                     { return true }
func (f *feed) SplitCodec() codec.Codec[split]    { return codec.JSON[split]() }
func (f *feed) EnumeratorCodec() codec.Codec[int] { return codec.JSON[int]() }

func (f *feed) NewEnumerator(ctx connector.EnumeratorContext[split], restored *int) (connector.Enumerator[split, int], error) {
	e := &enumerator{feed: f, ctx: ctx}
	if restored != nil {
		e.assigned = *restored
	}
	return e, nil
}

func (f *feed) NewReader(ctx connector.ReaderContext) (connector.Reader[record, split], error) {
	f.change(func() { f.readers = append(f.readers, ctx) })
	return &reader{feed: f}, nil
}

// enumerator assigns the splits round-robin as it discovers them.
type enumerator struct {
	feed      *feed
	ctx       connector.EnumeratorContext[split]
	discovery *connector.Discovery
	assigned  int
	complete  bool
}

func (e *enumerator) Start() error {
	e.discovery = connector.NewDiscovery(e.ctx.Context())
	e.ctx.CallAsync(func(context.Context) (any, error) { return nil, nil }, func(any, error) error { return e.discover() }, 0, 5*time.Millisecond)
	return nil
}

func (e *enumerator) discover() error {
	f, readers := e.feed, e.ctx.Parallelism()
	done := e.discovery.Begin()
	f.mu.Lock()
	found, stalled := f.splits-f.hidden, f.stalled
	f.mu.Unlock()
	if stalled || len(e.ctx.Readers()) < readers {
		return nil
	}
	defer done()
	var errs []error
	// A reader gets its splits in one call, or its watermark could pass the records of a later split.
	for r := 0; r < readers && e.assigned < found; r++ {
		var splits []split
		for i := e.assigned; i < found; i++ {
			if i%readers == r {
				splits = append(splits, split{i, f.first + int64(i), strings.Repeat("x", f.padding)})
			}
		}
		errs = append(errs, e.ctx.Assign(r, splits...))
	}
	e.assigned = found
	for r := 0; r < readers && found == f.splits && !e.complete; r++ {
		errs = append(errs, e.ctx.NoMoreSplits(r))
	}
	e.complete = found == f.splits
	return errors.Join(errs...)
}

func (e *enumerator) CheckpointComplete(id int64) error {
	e.feed.completed.Store([2]int64{e.ctx.Config().Attempt, id}, true)
	return nil
}

func (e *enumerator) AddReader(int) error                  { return e.discover() }
func (e *enumerator) AddSplitsBack([]split, int) error     { return errors.ErrUnsupported }
func (e *enumerator) HandleSplitRequest(int, string) error { return nil }
func (e *enumerator) HandleSourceEvent(int, any) error     { return nil }
func (e *enumerator) Snapshot(int64) (int, error)          { return e.assigned, nil }
func (e *enumerator) Close() error                         { return nil }

type reader struct {
	feed   *feed
	splits []split
	noMore bool
}

// pollSize is small, so that batches interleave with barriers.
const pollSize = 10

// Poll reads the split that is furthest behind.
func (r *reader) Poll(out *connector.Output[record]) (connector.Status, error) {
	f := r.feed
	if len(r.splits) == 0 && r.noMore {
		return connector.End, nil
	}
	if len(r.splits) == 0 {
		return connector.Nothing, nil
	}
	f.mu.Lock()
	released := min(f.released, f.end)
	f.mu.Unlock()
	slices.SortFunc(r.splits, func(a, b split) int { return int(a.Next - b.Next) })
	s := &r.splits[0]
	out.SetSplit(s.SplitID())
	for ; s.Next < released && out.Room() > 0 && len(out.Vals) < pollSize; s.Next += int64(f.splits) {
		out.Emit(recordAt(s.Next))
	}
	if s.Next >= f.end {
		out.FinishSplit(s.SplitID())
		r.splits = r.splits[1:]
	} else if len(out.Vals) == 0 {
		return connector.Nothing, nil
	}
	return connector.More, nil
}

func (r *reader) AddSplits(splits []split) error {
	for _, s := range splits {
		if len(s.Padding) != r.feed.padding {
			return errors.New("the split has changed on its way")
		}
	}
	r.splits = append(r.splits, splits...)
	return nil
}

func (r *reader) Start() error                    { return nil }
func (r *reader) NoMoreSplits() error             { r.noMore = true; return nil }
func (r *reader) HandleEvent(any) error           { return nil }
func (r *reader) Snapshot(int64) ([]split, error) { return slices.Clone(r.splits), nil }
func (r *reader) CheckpointComplete(int64) error  { return nil }
func (r *reader) PauseSplits(_, _ []string) error { return errors.ErrUnsupported }
func (r *reader) Close() error                    { return nil }
