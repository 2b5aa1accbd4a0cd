package hybrid

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/jobcontext"
)

// enumerator runs the enumerator of the current source, and switches to the next source when all
// readers have finished. After a region failover a reader may be at an earlier source; the
// enumerator then leads it through the sources in between.
type enumerator[T any] struct {
	source  *Source[T]
	ctx     connector.EnumeratorContext[Split]
	started bool
	state   Enumeration // Member and Positions are kept up to date

	inner           memberEnumerator
	current         openedSource[T] // the source that inner belongs to
	member          *innerContext
	ended           []*innerContext // contexts of earlier sources, whose enumerators may still be open
	firstCheckpoint firstCheckpoint
	joined          map[int]bool // readers that are reading the current source
	// finished holds the joined readers that have finished the current source.
	finished map[int]bool
	// late holds, by subtask, the returned splits that the reader gets when it reaches their
	// source.
	late map[int][]Split
	// kept holds the ids of the current source's splits that stay with the reader that got them
	// after a restore.
	kept map[string]bool
	// greeted has the readers that have yet to answer helloEvent, each with the end of its DelayFirstSplits.
	greeted   map[int]func() error
	turn      int // round-robin counter for distributing restored splits
	switching bool
}

func (e *enumerator[T]) Start() error {
	return e.begin(e.state.State)
}

var errNoBacklog = errors.New("the source is unbounded and does not know what has arrived until now, so --until-caught-up would never end; " +
	"run the job continuously, or implement connector.BacklogReporter")

// begin creates and starts the enumerator of the current source.
func (e *enumerator[T]) begin(state *State) error {
	m := e.state.Member
	src, err := e.source.members[m].open(e.state.Positions[m])
	if err != nil {
		return e.fail(err)
	}
	if jobcontext.From(e.ctx.Context()).ScheduledRun && !e.source.members[m].bounded() && !src.abilities().ReportsBacklog() {
		return e.fail(connector.Fatal(errNoBacklog))
	}
	ctx, stop := context.WithCancel(e.ctx.Context())
	e.member = &innerContext{
		outer: e.ctx, ctx: ctx, stop: stop, member: m, began: e.state.Positions[m], last: m == e.source.last(),
		joined: e.joined, noMoreSent: map[int]bool{},
	}
	inner, err := src.enumerator(e.member, state)
	if err != nil {
		return e.fail(err)
	}
	e.inner = inner
	e.current = src
	e.member.release = inner.Close
	return e.fail(inner.Start())
}

func (e *enumerator[T]) fail(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("hybrid source: source %d of %d: %w", e.state.Member+1, len(e.source.members), err)
}

// AddReader sends helloEvent to the reader, which answers with readyEvent.
func (e *enumerator[T]) AddReader(subtask int) error {
	e.started = true
	delete(e.joined, subtask)
	delete(e.finished, subtask)
	delete(e.member.noMoreSent, subtask)
	// The reader gets its restored splits only after its answer, and would have discarded their watermarks by then.
	if e.greeted[subtask] == nil {
		e.greeted[subtask] = jobcontext.From(e.ctx.Context()).DelayFirstSplits()
	}
	return e.ctx.SendEvent(subtask, helloEvent{})
}

// welcome handles readyEvent.
func (e *enumerator[T]) welcome(subtask, lowest int) error {
	done := e.greeted[subtask]
	delete(e.greeted, subtask)
	if err := e.lead(subtask, lowest); err != nil || done == nil {
		return err
	}
	return done()
}

// HandleSplitRequest is never called, because members send requestEvent instead.
func (e *enumerator[T]) HandleSplitRequest(int, string) error { return nil }

// AddSplitsBack passes splits of the current source to that source's enumerator, if it takes them
// back. It keeps all other splits for a reader, which must read them before it moves on.
func (e *enumerator[T]) AddSplitsBack(splits []Split, subtask int) error {
	var own []Split
	for _, s := range splits {
		if s.Member == e.state.Member && e.wants(s) {
			own = append(own, s)
			continue
		}
		to := subtask
		if !e.started {
			to = e.successor(subtask)
		}
		e.late[to] = append(e.late[to], s)
	}
	if len(own) == 0 {
		return nil
	}
	return e.fail(e.inner.addSplitsBack(own, subtask))
}

// wants reports whether the enumerator of the current source takes a split back.
func (e *enumerator[T]) wants(s Split) bool {
	if e.started {
		return !e.kept[s.SplitID()]
	}
	return e.current.abilities().ReassignSplits()
}

// successor chooses the reader of a restored split as the engine does: the same subtask, or
// round-robin if the parallelism has changed.
func (e *enumerator[T]) successor(subtask int) int {
	if n := e.ctx.Parallelism(); n == e.state.Parallelism && subtask < n {
		return subtask
	}
	return e.nextRoundRobin()
}

func (e *enumerator[T]) nextRoundRobin() int {
	e.turn++
	return (e.turn - 1) % e.ctx.Parallelism()
}

func (e *enumerator[T]) HandleSourceEvent(subtask int, event any) error {
	current := e.state.Member
	switch ev := event.(type) {
	case readyEvent:
		return e.welcome(subtask, ev.lowest)
	case finishedEvent:
		if ev.member < current {
			return e.lead(subtask, ev.lowest)
		}
		e.finished[subtask] = true
		if err := awaitSwitch(e.ctx, subtask); err != nil {
			return err
		}
		return e.switchOver()
	case requestEvent:
		if ev.member == current && !e.member.noMoreSent[subtask] {
			return e.fail(e.inner.HandleSplitRequest(subtask, ev.host))
		}
	case customEvent:
		if ev.member == current {
			return e.fail(e.inner.HandleSourceEvent(subtask, ev.event))
		}
	default:
		return fmt.Errorf("hybrid source: unexpected event of type %T from reader %d", event, subtask)
	}
	return nil
}

// lead sends a reader to its next source: the first source for which it has or will get splits, or
// else the current source.
func (e *enumerator[T]) lead(subtask, lowest int) error {
	current := e.state.Member
	next := min(lowest, current)
	for _, s := range e.late[subtask] {
		next = min(next, s.Member)
	}
	if err := e.ctx.SendEvent(subtask, beginEvent{next, e.state.Positions[next]}); err != nil {
		return err
	}
	if err := e.assignLate(subtask, next); err != nil {
		return err
	}
	if next < current {
		return e.ctx.SendEvent(subtask, noMoreEvent{next})
	}
	return e.join(subtask)
}

// join adds a reader that has begun the current source to the enumerator of that source.
func (e *enumerator[T]) join(subtask int) error {
	e.joined[subtask] = true
	return e.fail(e.inner.AddReader(subtask))
}

func (e *enumerator[T]) assignLate(subtask, member int) error {
	var own []Split
	e.late[subtask] = slices.DeleteFunc(e.late[subtask], func(s Split) bool {
		if s.Member != member {
			return false
		}
		own = append(own, s)
		if member == e.state.Member {
			e.kept[s.SplitID()] = true
		}
		return true
	})
	if len(own) == 0 {
		return nil
	}
	return e.ctx.Assign(subtask, own...)
}

// switchOver starts the next source if all readers have finished the current source.
func (e *enumerator[T]) switchOver() error {
	if !e.mayEnd() || e.switching {
		return nil
	}
	handed, err := e.inner.handOver()
	if err != nil {
		return e.fail(err)
	}
	next := e.source.members[e.state.Member+1]
	e.switching = true
	e.ctx.CallAsync(func(ctx context.Context) (any, error) {
		return next.position(ctx, handed)
	}, func(position any, err error) error {
		e.switching = false
		if err != nil {
			return fmt.Errorf("hybrid source: cannot determine the start position of source %d of %d: %w", e.state.Member+2, len(e.source.members), err)
		}
		if !e.mayEnd() {
			return nil // a reader has failed in the meantime and must read some records again
		}
		return e.next(position.([]byte))
	}, e.switchDelay(), 0)
	return nil
}

// switchDelay is frontier.SwitchDelay. A bounded source needs none, because its end closes all windows.
func (e *enumerator[T]) switchDelay() time.Duration {
	if e.source.Bounded() {
		return 0
	}
	return frontier.SwitchDelay(e.ctx.Context())
}

func (e *enumerator[T]) mayEnd() bool {
	return e.state.Member < e.source.last() && len(e.finished) == e.ctx.Parallelism()
}

// next ends the current source and starts the next source at position.
func (e *enumerator[T]) next(position []byte) error {
	if err := e.member.end(false); err != nil {
		return e.fail(err)
	}
	e.ended, e.firstCheckpoint = append(e.ended, e.member), firstCheckpoint{}
	e.state.Member++
	e.state.Positions = append(slices.Clone(e.state.Positions), position)
	clear(e.finished)
	clear(e.joined)
	clear(e.kept)
	e.ctx.Logger().Info("hybrid source switches to the next source", "source", e.state.Member+1, "of", len(e.source.members))
	if err := e.begin(nil); err != nil {
		return err
	}
	// All readers must await their assignment before one of them gets a split, or they would follow its event time.
	for _, subtask := range e.ctx.Readers() {
		begin := func() error { return e.ctx.SendEvent(subtask, beginEvent{e.state.Member, position}) }
		if err := frontier.SendWaiting(e.ctx.Context(), frontier.ForAssignment, begin); err != nil {
			return err
		}
	}
	for _, subtask := range e.ctx.Readers() {
		if err := e.join(subtask); err != nil {
			return err
		}
	}
	return nil
}

// awaitSwitch tells a reader that the current source, which is not the last, has no split for it. The reader then does
// not hold back the other readers, but keeps the source from being idle.
func awaitSwitch(ctx connector.EnumeratorContext[Split], subtask int) error {
	return frontier.SendWaiting(ctx.Context(), frontier.ForSwitch, func() error { return ctx.Assign(subtask) })
}

func (e *enumerator[T]) Snapshot(checkpoint int64) (Enumeration, error) {
	inner, err := e.inner.snapshot(checkpoint)
	if err != nil {
		return Enumeration{}, e.fail(err)
	}
	e.firstCheckpoint.note(checkpoint)
	s := Enumeration{Member: e.state.Member, Positions: e.state.Positions, Parallelism: e.ctx.Parallelism(), State: inner}
	for subtask := range e.ctx.Parallelism() {
		s.Late = append(s.Late, e.late[subtask]...)
	}
	return s, nil
}

func (e *enumerator[T]) CheckpointComplete(checkpoint int64) error {
	if !e.firstCheckpoint.covers(checkpoint) {
		return nil
	}
	return e.fail(e.inner.CheckpointComplete(checkpoint))
}

// OldestRetained implements connector.RetentionListener for the current source.
func (e *enumerator[T]) OldestRetained(checkpoint int64) error {
	if e.inner == nil {
		return nil
	}
	return e.fail(e.inner.OldestRetained(checkpoint))
}

func (e *enumerator[T]) Close() error {
	var err error
	if e.member != nil {
		err = e.member.end(true)
	}
	for _, m := range e.ended {
		err = errors.Join(err, m.end(true))
	}
	return err
}

// firstCheckpoint records the first checkpoint in which a source took part. The source is not
// notified of the completion of earlier checkpoints.
type firstCheckpoint struct {
	first int64
	any   bool
}

func (t *firstCheckpoint) note(checkpoint int64) {
	if !t.any {
		t.first, t.any = checkpoint, true
	}
}

func (t *firstCheckpoint) covers(checkpoint int64) bool { return t.any && checkpoint >= t.first }
