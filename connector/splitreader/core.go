package splitreader

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
)

// core implements connector.Reader on top of fetchers. E is the type of the fetched elements, T the
// type of the emitted records, and St the state kept for each split.
type core[E, T any, S connector.Split, St any] struct {
	ctx      connector.ReaderContext
	options  options
	fetchers fetchers[E, S]
	hooks    emitter[E, T, S, St]

	order  []string // split ids, in the order in which they were added
	splits map[string]*activeSplit[E, S, St]
	noMore bool

	current fetchedBatch[E, S]   // the batch being emitted; its Batch is nil if there is no such batch
	parked  []fetchedBatch[E, S] // batches of paused splits
}

// emitter is the part in which Reader and StatefulReader differ.
type emitter[E, T any, S connector.Split, St any] interface {
	initial(s S) St
	split(id string, st *St) S
	// emit emits as much of b as fits into out, starting at b.emitted, and advances the state. It
	// reports whether the batch is exhausted.
	emit(b *Batch[E], st *St, out *connector.Output[T]) (done bool, err error)
}

type activeSplit[E any, S connector.Split, St any] struct {
	state  St
	paused bool
	from   *fetcher[E, S]
}

func newCore[E, T any, S connector.Split, St any](ctx connector.ReaderContext, open func() (SplitReader[E, S], error), m Model[S], hooks emitter[E, T, S, St], opts []Option) *core[E, T, S, St] {
	o := options{capacity: 2, closeTimeout: 30 * time.Second}
	for _, opt := range opts {
		opt(&o)
	}
	return &core[E, T, S, St]{
		ctx: ctx, options: o, hooks: hooks,
		fetchers: fetchers[E, S]{
			model: m, open: open, queue: make(chan fetchedBatch[E, S], o.capacity), wake: ctx.Wake, log: ctx.Logger, running: map[string]*fetcher[E, S]{},
		},
		splits: map[string]*activeSplit[E, S, St]{},
	}
}

// Start prepares the reader to receive splits.
func (r *core[E, T, S, St]) Start() error {
	r.fetchers.start(r.ctx.Context())
	return nil
}

// AddSplits adds splits to be read.
func (r *core[E, T, S, St]) AddSplits(splits []S) error {
	for _, s := range splits {
		id := s.SplitID()
		if r.splits[id] != nil {
			return fmt.Errorf("split %s was assigned to a reader that already has it; an enumerator must remember which splits it has assigned, also in its snapshot", id)
		}
		r.splits[id] = &activeSplit[E, S, St]{state: r.hooks.initial(s)}
		r.order = append(r.order, id)
	}
	for i, f := range r.fetchers.add(splits) {
		r.splits[splits[i].SplitID()].from = f
	}
	return nil
}

// NoMoreSplits records that the input ends with the current splits.
func (r *core[E, T, S, St]) NoMoreSplits() error {
	r.noMore = true
	return nil
}

// Poll emits the next batch, or as much of it as fits into out. It returns the error of any fetcher
// that has failed.
func (r *core[E, T, S, St]) Poll(out *connector.Output[T]) (connector.Status, error) {
	if err := r.fetchers.err(); err != nil {
		return connector.Nothing, err
	}
	for {
		if !r.next() {
			if r.noMore && len(r.splits) == 0 {
				return connector.End, nil
			}
			return connector.Nothing, nil
		}
		had := len(r.current.Vals) + len(r.current.bad)
		if err := r.emit(out); err != nil {
			return connector.Nothing, err
		}
		if had > 0 {
			return connector.More, nil
		}
	}
}

// emit emits from the current batch, and recycles the batch when it is exhausted.
func (r *core[E, T, S, St]) emit(out *connector.Output[T]) error {
	b := r.current
	if done, err := r.hooks.emit(b.Batch, &r.splits[b.Split].state, out); err != nil || !done {
		return err
	}
	if b.Finished {
		r.finish(b.Split, out)
	}
	r.current = fetchedBatch[E, S]{}
	b.from.recycle(b.Batch)
	return nil
}

func (r *core[E, T, S, St]) finish(id string, out *connector.Output[T]) {
	out.FinishSplit(id)
	r.fetchers.finished(r.splits[id].from)
	delete(r.splits, id)
	r.order = slices.DeleteFunc(r.order, func(other string) bool { return other == id })
	if r.options.onFinished != nil {
		r.options.onFinished(id)
	}
}

// next selects a current batch if necessary, and reports whether a batch is available.
func (r *core[E, T, S, St]) next() bool {
	if r.current.Batch != nil {
		return true
	}
	for i, b := range r.parked {
		if !r.paused(b.Split) {
			r.parked = slices.Delete(r.parked, i, i+1)
			r.park(b.from, -1)
			r.current = b
			return true
		}
	}
	for {
		select {
		case b := <-r.fetchers.queue:
			if r.paused(b.Split) {
				r.parked = append(r.parked, b)
				r.park(b.from, +1)
				continue
			}
			r.current = b
			return true
		default:
			return false
		}
	}
}

// park adds n to a fetcher's count of parked batches. A fetcher that cannot pause splits is stopped
// while the count is at or above the capacity.
func (r *core[E, T, S, St]) park(f *fetcher[E, S], n int) {
	held := f.parked >= r.options.capacity
	f.parked += n
	if hold := f.parked >= r.options.capacity; hold != held {
		f.change(func(c *changes[S]) { c.hold = &hold })
	}
}

func (r *core[E, T, S, St]) paused(id string) bool {
	s := r.splits[id]
	return s != nil && s.paused
}

// Snapshot returns the splits that have not finished, with their positions,
// in the order they were added.
func (r *core[E, T, S, St]) Snapshot(int64) ([]S, error) {
	splits := make([]S, 0, len(r.order))
	for _, id := range r.order {
		splits = append(splits, r.hooks.split(id, &r.splits[id].state))
	}
	return splits, nil
}

// PauseSplits pauses and resumes splits. It ignores the ids of finished splits. If a running split
// would have to wait for a paused split, it resumes all splits and returns [errors.ErrUnsupported];
// see [Pauser].
func (r *core[E, T, S, St]) PauseSplits(pauseIDs, resumeIDs []string) error {
	r.pause(pauseIDs, resumeIDs)
	if r.wouldStall() {
		r.pause(nil, r.order)
		return errors.ErrUnsupported
	}
	return nil
}

func (r *core[E, T, S, St]) pause(pauseIDs, resumeIDs []string) {
	told := map[*fetcher[E, S]]*pause{}
	of := func(f *fetcher[E, S]) *pause {
		if told[f] == nil {
			told[f] = &pause{}
		}
		return told[f]
	}
	for _, id := range pauseIDs {
		if s := r.splits[id]; s != nil {
			s.paused = true
			p := of(s.from)
			p.pause = append(p.pause, id)
		}
	}
	for _, id := range resumeIDs {
		if s := r.splits[id]; s != nil {
			s.paused = false
			p := of(s.from)
			p.resume = append(p.resume, id)
		}
	}
	if b := r.current; b.Batch != nil && r.paused(b.Split) {
		r.parked = slices.Insert(r.parked, 0, b)
		r.park(b.from, +1)
		r.current = fetchedBatch[E, S]{}
	}
	for f, p := range told {
		f.change(func(c *changes[S]) { c.pauses = append(c.pauses, *p) })
	}
	if len(resumeIDs) > 0 {
		r.ctx.Wake()
	}
}

// wouldStall reports whether a fetcher that cannot pause individual splits has both paused and
// running splits.
func (r *core[E, T, S, St]) wouldStall() bool {
	first := map[*fetcher[E, S]]bool{}
	for _, s := range r.splits {
		if !s.from.cannotPause.Load() {
			continue
		}
		if paused, ok := first[s.from]; ok && paused != s.paused {
			return true
		}
		first[s.from] = s.paused
	}
	return false
}

// CaughtUp implements connector.CatchUpReporter. ok is false unless the SplitReader
// is a CatchUpReporter or is still being opened.
func (r *core[E, T, S, St]) CaughtUp(split string) (at time.Time, ok bool) {
	s := r.splits[split]
	if s == nil {
		return time.Time{}, false
	}
	if !s.from.opened.Load() {
		return time.Time{}, true
	}
	reporter, ok := s.from.reader.(CatchUpReporter[S])
	if !ok {
		return time.Time{}, false
	}
	return reporter.CaughtUp(r.hooks.split(split, &s.state)), true
}

// HandleEvent ignores events.
func (r *core[E, T, S, St]) HandleEvent(any) error { return nil }

// CheckpointComplete does nothing.
func (r *core[E, T, S, St]) CheckpointComplete(int64) error { return nil }

// Close stops the fetchers, which close their SplitReaders, and waits for them up to the
// [CloseTimeout]. A reader created by [New] closes its SplitReader even if it was never started.
func (r *core[E, T, S, St]) Close() error { return r.fetchers.close(r.options.closeTimeout) }
