package endpoint

import (
	"math"
	"strconv"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/amortize"
	"github.com/weirstream/weir/internal/base/ordered"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
)

// announcer tells the assigners after a source subtask about its splits; see stage.SplitChange. It is nil if no
// assigner keeps them apart, and its methods then do nothing.
type announcer struct {
	source *sourceOp
	splits ordered.Map[string, *announcedSplit]
	unsent []stage.SplitChange
	// reading is the name of the split of the last batch.
	reading string
	// unknown stands for the splits that the enumerator has yet to assign.
	unknown announcedSplit
	// settled is true once the enumerator has assigned or queued the splits that it has found at its start. queued is
	// stage.SourceEvent.SplitsQueued of the last event.
	settled, queued bool
	// othersWake is the time on the pollClock until which other subtasks may be waking up for their splits.
	othersWake time.Duration
	// discovered is the time of the last stage.SplitsDiscovered. A busy subtask next asks for it at nextAsk on the pollClock.
	discovered int64
	nextAsk    time.Duration
	// done is true once all input counts as read.
	done bool
	// before and after space out the passes over all splits, before a batch and after a poll.
	before, after amortize.Schedule
}

// announcedSplit is what the assigners know about a split.
type announcedSplit struct {
	// name is stage.SplitChange.ID.
	name  string
	state stage.SplitState
	// backlogFrom is the time on the pollClock from which unread records are a backlog.
	backlogFrom time.Duration
}

// backlogAfter is how long a split that had caught up must have unread records before it counts as a backlog. A busy
// partition has some after each fetch. If a filter removes its records, it must still be able to fall idle.
const backlogAfter = time.Second

func newAnnouncer(o *sourceOp) *announcer {
	if !o.Context.TracksSplits() {
		return nil
	}
	a := &announcer{source: o, unknown: announcedSplit{name: o.Context.UnknownSplits()}}
	a.settled = o.Context.Stepped // A harness runs no enumerator.
	a.set(&a.unknown, stage.SplitUnread)
	a.discovered = math.MaxInt64
	if a.awaitsDiscoveries() {
		a.setDiscovered(0)
	}
	return a
}

// askInterval keeps the lock of the frontier out of most polls.
const askInterval = 20 * time.Millisecond

// awaitsDiscoveries is false in a scheduled run, whose backlog is the input at its start. A folder is not listed again
// before that is read, so all windows would stay open.
func (a *announcer) awaitsDiscoveries() bool {
	c := a.source.Context
	return !a.done && !c.Stepped && !c.ScheduledRun && !a.source.factory.Bounded()
}

func (a *announcer) setDiscovered(at int64) {
	if at != a.discovered {
		a.discovered = at
		a.unsent = append(a.unsent, stage.SplitChange{ID: a.unknown.name, State: stage.SplitsDiscovered, At: at})
	}
}

// askDiscovered announces the last discovery, once the subtask has received the splits that it has found.
func (a *announcer) askDiscovered(isBusy bool) {
	o := a.source
	now := o.clock.now()
	if !a.awaitsDiscoveries() || isBusy && now < a.nextAsk {
		return
	}
	a.nextAsk = now + askInterval
	if p := o.Context.Frontier.Progress(o.Context.Subtask); o.shared.seq >= p.Sent {
		a.updateUnknown() // Queued splits must hold event time before the discovery releases it.
		a.setDiscovered(p.Discovered)
	}
}

func (a *announcer) set(s *announcedSplit, state stage.SplitState) {
	if s.state != state {
		s.state = state
		a.unsent = append(a.unsent, stage.SplitChange{ID: s.name, State: state})
	}
}

// split returns a split, and announces it if it is new.
func (a *announcer) split(id string) *announcedSplit {
	s := a.splits.Get(id)
	if s != nil {
		return s
	}
	c := a.source.Context
	s = &announcedSplit{name: c.Operator + "/" + id}
	if id == "" { // Each subtask can have records without a split.
		s.name += "#" + strconv.Itoa(c.Subtask)
	}
	a.splits.Set(id, s)
	a.set(s, stage.SplitUnread)
	return s
}

// add takes a new split. waited is true if the subtask has waited for input until now.
func (a *announcer) add(id string, waited bool) {
	if a == nil {
		return
	}
	a.split(id)
	// Files that appear together go to several subtasks, of which later operators may still take some for idle. A
	// running wait is not extended, or a steady flow of files would stop event time.
	now := a.source.clock.now()
	if waited && a.source.Context.Parallelism > 1 && now >= a.othersWake {
		a.othersWake = now + frontier.HandOver
	}
}

func (a *announcer) finish(id string) {
	if a == nil {
		return
	}
	a.updateUnknown() // The end of a split must not release event time before a hold.
	a.set(a.split(id), stage.SplitFinished)
	a.splits.Delete(id)
}

// event takes an event of the enumerator.
func (a *announcer) event(e stage.SourceEvent) {
	if a != nil {
		a.settled = a.settled || e.FirstSplitsAssigned
		a.queued = e.SplitsQueued
		a.nextAsk = 0
	}
}

func (a *announcer) updateUnknown() {
	switch {
	case a.done:
		a.set(&a.unknown, stage.SplitFinished)
	case a.queued, a.source.clock.now() < a.othersWake, a.source.awaitsRedelivery():
		a.set(&a.unknown, stage.SplitBacklog)
	case !a.settled:
		a.set(&a.unknown, stage.SplitUnread)
	default:
		a.set(&a.unknown, stage.SplitFinished)
	}
}

// beforeBatch precedes the records of a split. It reports no split as caught up, because the reader already counts those
// records as emitted.
func (a *announcer) beforeBatch(id string) error {
	if a == nil {
		return nil
	}
	if name := a.split(id).name; name != a.reading {
		a.reading = name
		a.unsent = append(a.unsent, stage.SplitChange{ID: name, State: stage.SplitRead})
	}
	if !a.done && a.before.Due(a.splits.Len()) {
		a.askReader(func(*announcedSplit, bool) {})
	}
	a.askDiscovered(true)
	return a.send()
}

// afterPoll follows a poll whose records have all been emitted.
func (a *announcer) afterPoll(st connector.Status) error {
	switch {
	case a == nil:
		return nil
	case st == connector.End:
		a.endInput(stage.SplitFinished)
	case !a.done && a.after.Due(a.splits.Len()):
		// A reader that confirms nothing is believed when it runs empty, unless its splits have yet to end.
		o := a.source
		isHeld := o.hold.held || o.align.wasHeld || o.shared.awaitsEnumerator
		ranEmpty := st == connector.Nothing && !isHeld && !o.factory.Bounded()
		a.askReader(func(s *announcedSplit, confirmed bool) {
			if confirmed || ranEmpty {
				a.set(s, stage.SplitCaughtUp)
			}
		})
	}
	a.askDiscovered(st == connector.More)
	return a.send()
}

// askReader announces the splits for which the reader reports unread records, and passes the others to rest. confirmed is
// false if the reader cannot answer.
func (a *announcer) askReader(rest func(s *announcedSplit, confirmed bool)) {
	o := a.source
	now := o.clock.now()
	o.EnterUserCode() // the reader's CaughtUp
	for id, s := range a.splits.All() {
		switch at, ok := connector.CaughtUp(o.reader.untypedReader, id); {
		case !ok || !at.IsZero():
			rest(s, ok)
		case s.state == stage.SplitCaughtUp:
			s.backlogFrom = now + backlogAfter
			a.set(s, stage.SplitUnread)
		case now >= s.backlogFrom:
			a.set(s, stage.SplitBacklog)
		}
	}
	o.LeaveUserCode()
}

// awaitsBacklogEnd is called when the subtask has read the backlog of a scheduled run, and reports whether a poll has yet
// to announce that. The run ends there, and cannot wait until the reader confirms each empty split.
func (a *announcer) awaitsBacklogEnd() bool {
	if a == nil {
		return false
	}
	if !a.done {
		a.endInput(stage.SplitCaughtUp)
	}
	return len(a.unsent) > 0
}

// endInput gives all splits their last state.
func (a *announcer) endInput(state stage.SplitState) {
	a.done = true
	for _, s := range a.splits.All() {
		a.set(s, state)
	}
	a.updateUnknown()
	a.setDiscovered(math.MaxInt64)
}

func (a *announcer) send() error {
	a.updateUnknown()
	if len(a.unsent) == 0 {
		return nil
	}
	changes := a.unsent
	a.unsent = nil
	return a.source.Context.AnnounceSplits(changes)
}
