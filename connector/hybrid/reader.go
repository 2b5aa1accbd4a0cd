package hybrid

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/misuse"
)

// reader runs the reader of the member that the enumerator has selected for it.
type reader[T any] struct {
	source *Source[T]
	ctx    connector.ReaderContext

	led             bool // helloEvent has arrived, so an enumerator selects the member
	member          int  // -1 before the first member is selected
	inner           memberReader[T]
	ended           bool            // inner has returned End, and the enumerator has been notified
	waiting         map[int][]Split // splits of members that have not started
	isWaiting       map[string]bool // the full ids of those splits
	noMore          bool            // NoMoreSplits was called, possibly before the last member started
	paused          map[string]bool // waiting splits that are paused, by full id
	names           splitIDs
	firstCheckpoint firstCheckpoint
	untrack         func() // removes the earlyTail; nil for a bounded source
	// innerNoMore is true once inner has received NoMoreSplits.
	innerNoMore bool
}

func (r *reader[T]) Start() error {
	if !r.source.Bounded() {
		r.untrack = connector.TrackTail(r.ctx.Context(), earlyTail{})
	}
	return nil
}

func (r *reader[T]) AddSplits(splits []Split) error {
	var own []Split
	for _, s := range splits {
		switch {
		case s.Member == r.member:
			own = append(own, s)
		case s.Member > r.source.last():
			return errTooFewSources(s.Member, len(r.source.members))
		case s.Member < r.member:
			return fmt.Errorf("hybrid source: split %s of an earlier source arrived while the reader is at source %d", s.SplitID(), r.member+1)
		default:
			r.waiting[s.Member] = append(r.waiting[s.Member], s)
			r.isWaiting[s.SplitID()] = true
		}
	}
	endsLoad := len(splits) == 0 && r.readsLast() // See connector.LoadReporter.
	if len(own) == 0 && !endsLoad {
		return nil
	}
	return r.fail(r.inner.addSplits(own))
}

func (r *reader[T]) fail(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("hybrid source: source %d of %d: %w", r.member+1, len(r.source.members), err)
}

func (r *reader[T]) HandleEvent(event any) error {
	switch ev := event.(type) {
	case helloEvent:
		r.led = true
		r.ctx.SendEvent(readyEvent{r.lowest()})
	case beginEvent:
		return r.begin(ev)
	case noMoreEvent:
		if ev.member == r.member {
			return r.passNoMoreSplits()
		}
	case customEvent:
		if ev.member == r.member {
			return r.fail(r.inner.HandleEvent(ev.event))
		}
	default:
		return fmt.Errorf("hybrid source: unexpected event of type %T from the enumerator", event)
	}
	return nil
}

// lowest returns the first member that has waiting splits, or the number of members if no split is
// waiting.
func (r *reader[T]) lowest() int {
	lowest := len(r.source.members)
	for m := range r.waiting {
		lowest = min(lowest, m)
	}
	return lowest
}

// begin closes the reader of the previous member and starts the reader of the next member.
func (r *reader[T]) begin(b beginEvent) error {
	if err := r.closeInner(); err != nil {
		return r.fail(err)
	}
	r.member = b.member
	r.ended = false
	r.firstCheckpoint = firstCheckpoint{}
	r.names = splitIDs{member: b.member}
	src, err := r.source.members[b.member].open(b.position)
	if err != nil {
		return r.fail(err)
	}
	if r.inner, err = src.reader(readerContext{r.ctx, b.member, b.position, b.member == r.source.last()}, b); err != nil {
		return r.fail(err)
	}
	if err := r.inner.Start(); err != nil {
		return r.fail(err)
	}
	if r.untrack != nil && r.member == r.source.last() {
		r.untrack()
	}
	return r.resume()
}

// resume passes the waiting splits, pauses and NoMoreSplits to the new reader.
func (r *reader[T]) resume() error {
	splits := r.waiting[r.member]
	delete(r.waiting, r.member)
	var pause []string
	for _, s := range splits {
		id := s.SplitID()
		delete(r.isWaiting, id)
		if r.paused[id] {
			pause = append(pause, s.ID)
			delete(r.paused, id)
		}
	}
	if len(splits) > 0 {
		if err := r.inner.addSplits(splits); err != nil {
			return r.fail(err)
		}
	}
	if len(pause) > 0 {
		if err := r.inner.PauseSplits(pause, nil); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return r.fail(err)
		}
	}
	if r.noMore && (r.member == r.source.last() || !r.led) {
		return r.passNoMoreSplits()
	}
	return nil
}

func (r *reader[T]) passNoMoreSplits() error {
	r.innerNoMore = true
	return r.fail(r.inner.NoMoreSplits())
}

func (r *reader[T]) NoMoreSplits() error {
	r.noMore = true
	switch {
	case r.member == r.source.last():
		return r.passNoMoreSplits()
	case !r.led:
		return r.beginNextWaiting()
	}
	return nil
}

// beginNextWaiting starts the next member that has waiting splits, if any, without an event from
// the enumerator. This is needed for a nested chain: its enumerator is gone once the outer chain
// has moved on, but a reader may still be at this chain after a region failover.
func (r *reader[T]) beginNextWaiting() error {
	next := r.lowest()
	if next > r.source.last() {
		return nil
	}
	return r.begin(beginEvent{next, r.waiting[next][0].Began})
}

func (r *reader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	if r.inner == nil || r.ended {
		if r.noMore && !r.led {
			return connector.End, nil
		}
		return connector.Nothing, nil
	}
	status, err := r.inner.Poll(out)
	if err != nil {
		return status, r.fail(err)
	}
	r.names.rename(out)
	if status == connector.End && r.member < r.source.last() {
		if !r.innerNoMore { // The engine sees only the End of the last source.
			misuse.Warn(r.ctx.Context(), misuse.EarlyEnd)
		}
		r.ended = true
		if !r.led {
			return connector.More, r.beginNextWaiting()
		}
		r.ctx.SendEvent(finishedEvent{r.member, r.lowest()})
		return connector.Nothing, nil
	}
	return status, nil
}

// CaughtUp implements connector.CatchUpReporter for the source that is being read.
// The splits of later sources have yet to be read.
func (r *reader[T]) CaughtUp(split string) (time.Time, bool) {
	if split == "" {
		if r.inner == nil || r.ended {
			return time.Time{}, true
		}
		return r.inner.CaughtUp("")
	}
	if own := r.names.own([]string{split}); len(own) == 1 && r.inner != nil {
		return r.inner.CaughtUp(own[0])
	}
	return time.Time{}, true
}

// InitialBacklog implements connector.LoadReporter. The load ends with that of the last source.
func (r *reader[T]) InitialBacklog() (records int64, ok bool) {
	if !r.readsLast() {
		return -1, true
	}
	return r.inner.InitialBacklog()
}

func (r *reader[T]) readsLast() bool { return r.inner != nil && r.member == r.source.last() }

func (r *reader[T]) Snapshot(checkpoint int64) ([]Split, error) {
	var splits []Split
	if r.inner != nil {
		var err error
		if splits, err = r.inner.snapshot(checkpoint); err != nil {
			return nil, r.fail(err)
		}
		r.firstCheckpoint.note(checkpoint)
	}
	for m := range r.source.members {
		splits = append(splits, r.waiting[m]...)
	}
	return splits, nil
}

func (r *reader[T]) CheckpointComplete(checkpoint int64) error {
	if r.inner == nil || !r.firstCheckpoint.covers(checkpoint) {
		return nil
	}
	return r.fail(r.inner.CheckpointComplete(checkpoint))
}

func (r *reader[T]) PauseSplits(pause, resume []string) error {
	ownPause, ownResume := r.names.own(pause), r.names.own(resume)
	if r.inner != nil && len(ownPause)+len(ownResume) > 0 {
		if err := r.inner.PauseSplits(ownPause, ownResume); err != nil {
			clear(r.paused)
			return err
		}
	}
	for _, id := range pause {
		if r.isWaiting[id] {
			r.paused[id] = true
		}
	}
	for _, id := range resume {
		delete(r.paused, id)
	}
	return nil
}

func (r *reader[T]) closeInner() error {
	if r.inner == nil {
		return nil
	}
	inner := r.inner
	r.inner, r.innerNoMore = nil, false
	return inner.Close()
}

func (r *reader[T]) Close() error { return r.closeInner() }

// splitIDs converts between a member's own split ids and the full ids, which carry the member's
// number.
type splitIDs struct {
	member int
	known  map[string]string
}

func (n *splitIDs) full(id string) string {
	if f, ok := n.known[id]; ok {
		return f
	}
	if n.known == nil {
		n.known = map[string]string{}
	}
	f := fullID(n.member, id)
	n.known[id] = f
	return f
}

// rename gives the splits of a poll their full ids.
func (n *splitIDs) rename(out interface {
	SplitID() string
	SetSplit(id string)
	OpenedSplits() []string
	FinishedSplits() []string
}) {
	if id := out.SplitID(); id != "" {
		out.SetSplit(n.full(id))
	}
	opened, finished := out.OpenedSplits(), out.FinishedSplits()
	for i, id := range opened {
		opened[i] = n.full(id)
	}
	for i, id := range finished {
		finished[i] = n.full(id)
		delete(n.known, id)
	}
}

// own selects the ids that belong to the member and strips their prefix.
func (n *splitIDs) own(ids []string) []string {
	prefix := fullID(n.member, "")
	var own []string
	for _, id := range ids {
		if len(id) > len(prefix) && id[:len(prefix)] == prefix {
			own = append(own, id[len(prefix):])
		}
	}
	return slices.Clip(own)
}
