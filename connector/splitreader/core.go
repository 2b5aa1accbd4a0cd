package splitreader

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/ordered"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// core is a reader without type parameters, so that a job does not compile it again for each type
// of record. It emits the batches of its fetchers and tracks the state of each split.
type core struct {
	ctx      connector.ReaderContext
	options  options
	fetchers fetchers
	hooks    hooks

	splits ordered.Map[string, *activeSplit] // in the order in which they were added
	paused ordered.Map[string, *activeSplit]
	// divided holds the fetchers that have both paused and running splits.
	divided map[*fetcher]bool
	noMore  bool

	current fetchedBatch // the batch being emitted; its field anyBatch is nil if there is no such batch
	// resumed holds the splits that had parked batches when they were resumed. Those batches precede the queue.
	resumed []*activeSplit
}

// hooks are the part in which Reader and StatefulReader differ. A state is a pointer.
type hooks struct {
	initial func(s connector.Split) (state any)
	split   func(id string, state any) connector.Split
	// emit emits as much of b as fits into out, starting at b.emitted, and advances the state. It
	// reports whether the batch is exhausted.
	emit func(b *anyBatch, state any, out *anyOutput) (done bool, err error)
}

type activeSplit struct {
	state  any
	paused bool
	from   *fetcher
	// parked holds the batches that were taken from the queue while the split was paused.
	parked []fetchedBatch
}

func newCore(ctx connector.ReaderContext, elements *erased.Type, open func() (*client, error), m Model[connector.Split], opts []Option) *core {
	o := options{capacity: 2, closeTimeout: 30 * time.Second}
	for _, opt := range opts {
		opt(&o)
	}
	return &core{
		ctx: ctx, options: o,
		fetchers: fetchers{
			elements: elements, model: m, open: open, queue: make(chan fetchedBatch, o.capacity), wake: ctx.Wake, log: ctx.Logger, running: map[string]*fetcher{},
		},
		divided: map[*fetcher]bool{},
	}
}

func (r *core) addSplits(splits []connector.Split) error {
	for _, s := range splits {
		id := s.SplitID()
		if r.splits.Get(id) != nil {
			return fmt.Errorf("split %s was assigned to a reader that already has it; an enumerator must remember which splits it has assigned, also in its snapshot", id)
		}
		r.splits.Set(id, &activeSplit{state: r.hooks.initial(s)})
	}
	for i, f := range r.fetchers.add(splits) {
		r.splits.Get(splits[i].SplitID()).from = f
		r.checkDivided(f)
	}
	return nil
}

func (r *core) poll(out *anyOutput) (connector.Status, error) {
	if err := r.fetchers.err(); err != nil {
		return connector.Nothing, err
	}
	for {
		if !r.next() {
			if r.noMore && r.splits.Len() == 0 {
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
func (r *core) emit(out *anyOutput) error {
	b := r.current
	if done, err := r.hooks.emit(b.anyBatch, r.splits.Get(b.Split).state, out); err != nil || !done {
		return err
	}
	if b.Finished {
		r.finish(b.Split, out)
	}
	r.current = fetchedBatch{}
	b.from.recycle(b.anyBatch)
	return nil
}

func (r *core) finish(id string, out *anyOutput) {
	out.FinishSplit(id)
	from := r.splits.Get(id).from
	r.fetchers.finished(from)
	r.checkDivided(from)
	r.splits.Delete(id)
	if r.options.onFinished != nil {
		r.options.onFinished(id)
	}
}

// next selects a current batch if necessary, and reports whether a batch is available.
func (r *core) next() bool {
	if r.current.anyBatch != nil {
		return true
	}
	for ; len(r.resumed) > 0; r.resumed = r.resumed[1:] {
		if s := r.resumed[0]; !s.paused && len(s.parked) > 0 {
			r.current = s.parked[0]
			s.parked[0] = fetchedBatch{} // The batch must not outlive its recycling.
			s.parked = s.parked[1:]
			r.park(s.from, -1)
			return true
		}
	}
	for {
		select {
		case b := <-r.fetchers.queue:
			if s := r.paused.Get(b.Split); s != nil {
				s.parked = append(s.parked, b)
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
func (r *core) park(f *fetcher, n int) {
	held := f.parked >= r.options.capacity
	f.parked += n
	if hold := f.parked >= r.options.capacity; hold != held {
		f.change(func(c *changes) { c.hold = &hold })
	}
}

// setPaused pauses or resumes a split.
func (r *core) setPaused(id string, s *activeSplit, paused bool) {
	if s.paused == paused {
		return
	}
	s.paused = paused
	if paused {
		r.paused.Set(id, s)
		s.from.pausedSplits++
	} else {
		r.paused.Delete(id)
		s.from.pausedSplits--
	}
	if !paused && len(s.parked) > 0 {
		r.resumed = append(r.resumed, s)
	}
	r.checkDivided(s.from)
}

// checkDivided follows each change to the splits of a fetcher.
func (r *core) checkDivided(f *fetcher) {
	if f.pausedSplits > 0 && f.pausedSplits < f.splits {
		r.divided[f] = true
	} else {
		delete(r.divided, f)
	}
}

func (r *core) snapshot() []connector.Split {
	splits := make([]connector.Split, 0, r.splits.Len())
	for id, s := range r.splits.All() {
		splits = append(splits, r.hooks.split(id, s.state))
	}
	return splits
}

func (r *core) pause(pauseIDs, resumeIDs []string) {
	told := map[*fetcher]*pause{}
	of := func(f *fetcher) *pause {
		if told[f] == nil {
			told[f] = &pause{}
		}
		return told[f]
	}
	for _, id := range pauseIDs {
		if s := r.splits.Get(id); s != nil {
			r.setPaused(id, s, true)
			p := of(s.from)
			p.pause = append(p.pause, id)
		}
	}
	for _, id := range resumeIDs {
		if s := r.splits.Get(id); s != nil {
			r.setPaused(id, s, false)
			p := of(s.from)
			p.resume = append(p.resume, id)
		}
	}
	if b := r.current; b.anyBatch != nil && r.paused.Get(b.Split) != nil {
		s := r.paused.Get(b.Split)
		s.parked = slices.Insert(s.parked, 0, b)
		r.park(b.from, +1)
		r.current = fetchedBatch{}
	}
	for f, p := range told {
		f.change(func(c *changes) { c.pauses = append(c.pauses, *p) })
	}
	if len(resumeIDs) > 0 {
		r.ctx.Wake()
	}
}

func (r *core) resumeAll() {
	var ids []string
	for id := range r.paused.All() {
		ids = append(ids, id)
	}
	r.pause(nil, ids)
}

// wouldStall reports whether a fetcher that cannot pause individual splits has both paused and
// running splits.
func (r *core) wouldStall() bool {
	for f := range r.divided {
		if f.cannotPause.Load() {
			return true
		}
	}
	return false
}

func (r *core) caughtUp(split string) (at time.Time, ok bool) {
	switch s := r.splits.Get(split); {
	case s == nil:
		return time.Time{}, false
	case !s.from.opened.Load():
		return time.Time{}, true
	case s.from.reader.caughtUp == nil:
		return time.Time{}, false
	default:
		return s.from.reader.caughtUp(r.hooks.split(split, s.state)), true
	}
}
