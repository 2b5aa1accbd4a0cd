// Package frontier tracks the event time of a source as a whole, across its
// subtasks and its enumerator.
//
// A split that is discovered while the job runs may hold records that are behind
// the event time of the other splits. The frontier serves two purposes:
//
//   - [Frontier.Released] is the watermark of the source, which no unassigned or
//     undiscovered split can undercut.
//   - [Frontier.QuietAt] is the wall-clock time at which a source without splits was
//     known to have nothing to read.
//
// Released rests on one assumption, which is the out-of-orderness bound applied to
// the whole input: a record that is written after time T is not behind a watermark
// that was computed from records read before T. A discovery that begins at T finds
// every split with records written before T. So the watermark at T is safe once
// that discovery is done, except for the splits that it found, and those take part
// in the minimum from the moment at which they are sent to a subtask.
//
// An enumerator that knows where its unassigned splits begin holds Released there; see [Order].
//
// A subtask without splits can keep the source active; see [Wait].
//
// All subtasks emit the same Released value. It therefore does not matter
// downstream which subtask gets a new split, or whether that subtask was idle.
package frontier

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// none is the watermark before the first record, and unlimited means that there is no bound.
const none, unlimited = math.MinInt64, math.MaxInt64

// Report is the event time of one subtask.
type Report struct {
	// Lowest is the minimum over the subtask's active splits. It falls when a split
	// is added. For an idle subtask it is the maximum over its idle splits.
	Lowest int64
	Idle   bool
	// Seq is the number of the last enumerator event that the report reflects.
	Seq int64
	// Wait is why the subtask has no splits. A subtask that follows the others reports Idle.
	Wait Wait `json:",omitzero"`
	// HasRead is true once the subtask has had a split.
	HasRead bool `json:",omitzero"`
	// HasSplits is true while the subtask has a split, even an idle one.
	HasSplits bool `json:",omitzero"`
	// Floor is the event time that the subtask had reached at the last switch of a hybrid source.
	Floor int64
}

type member struct {
	Report
	// sent is the number of the last event for the subtask.
	sent int64
	// last is the first watermark of the splits in that event, and earlier is the lowest one of the events
	// before it that were not reported when it was sent.
	last, earlier int64
	left          bool
	// caughtUp is true once the subtask has called Frontier.BacklogRead.
	caughtUp bool
	// wake is the argument of Join, and known is what the subtask has last learned or been woken for.
	wake  func()
	known release
}

// unreported returns a watermark that precedes the splits in the events that the subtask has yet to report.
func (m *member) unreported() int64 {
	switch {
	case m.left || m.Seq >= m.sent:
		return unlimited
	case m.Seq == m.sent-1:
		return m.last
	}
	return min(m.last, m.earlier)
}

// Frontier is the shared event time of one source in one attempt. It is safe for
// concurrent use.
type Frontier struct {
	mu      sync.Mutex
	members []member
	// wanted is true if the source makes watermarks.
	wanted bool
	// started is true once the enumerator has had the chance to call Discovers.
	started, discovers bool
	// epoch counts the restarts of subtasks. Done ignores a round from an earlier epoch.
	epoch int64

	// reached is the highest value that the minimum over all splits has had, and
	// bound is the value that reached had at the beginning of the last finished round.
	reached, bound int64
	released       int64
	// hold and holdComplete are the arguments of Order.Hold. sending is that of Order.Assign during the call, or none.
	hold, sending int64
	holdComplete  bool
	folder        Folder
	// idleSince is zero unless all subtasks are idle. discoveredAt is the beginning of
	// the last finished round.
	idleSince, discoveredAt time.Time
	last                    lastRound
	announcer               announcer

	// wait is the argument of SendWaiting during the call, and followed is true from the first call.
	wait     Wait
	followed bool
	// lastReader is a subtask that is reading or, if none is, the last one that was.
	lastReader    int
	feedsAssigner bool
	discoveries   discoveries
}

// New returns the frontier of a source with the given number of subtasks.
func New(parallelism int) *Frontier {
	f := &Frontier{members: make([]member, parallelism), hold: unlimited, sending: none, last: lastRound{due: make(chan struct{})}}
	for i := range f.members {
		f.Join(i, false, nil)
	}
	return f
}

// Join registers a subtask before it runs. A subtask that replaces a failed one
// reads its records again, so the event time of the source starts over. wanted
// is true if the source makes watermarks. wake, which may be nil and must not block,
// is called when the result of Released has changed.
func (f *Frontier) Join(subtask int, wanted bool, wake func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &f.members[subtask]
	m.Report, m.left = Report{Lowest: none, Floor: none, Seq: m.sent}, false
	m.wake, m.known = wake, release{watermark: none}
	f.wanted = wanted
	f.epoch++
	f.reached = none
	f.bound = none
	f.released = none
	f.announcer.watermark.Store(none)
	f.idleSince, f.discoveredAt = time.Time{}, time.Time{}
}

// Leave removes a subtask whose input has ended.
func (f *Frontier) Leave(subtask int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members[subtask].left = true
	f.update()
}

// Send numbers an event of the enumerator for a subtask. If the event may add splits, event time is not
// released, or only up to the event's first watermark, until the subtask has reported that number.
func (f *Frontier) Send(subtask int, mayAddSplits bool) (seq int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &f.members[subtask]
	m.earlier, m.last = m.unreported(), unlimited
	if mayAddSplits {
		m.last = f.sending
		f.discoveries.sentAt = time.Now()
	}
	m.sent++
	return m.sent
}

// Report updates the event time of a subtask.
func (f *Frontier) Report(subtask int, r Report) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &f.members[subtask]
	r.Seq = max(r.Seq, m.Seq)
	m.Report = r
	f.recompute()
	m.known = f.release() // The subtask calls Released next.
	f.announce()
}

func (f *Frontier) update() {
	f.recompute()
	f.announce()
}

func (f *Frontier) recompute() {
	lowest, idleLowest := int64(unlimited), int64(none)
	active, waiting := false, f.hold
	for i, m := range f.members {
		waiting = min(waiting, m.unreported())
		switch {
		case m.left:
		case m.Idle:
			idleLowest = max(idleLowest, m.Lowest)
		default:
			active = true
			if m.HasRead {
				f.lastReader = i
			}
			lowest = min(lowest, m.Lowest)
		}
	}
	switch {
	case active:
		f.idleSince = time.Time{}
	case f.idleSince.IsZero():
		f.idleSince = time.Now()
		fallthrough
	default:
		lowest = max(idleLowest, f.reached)
	}
	if !f.started {
		return
	}
	lowest = min(lowest, waiting)
	f.reached = max(f.reached, lowest)
	if f.discovers && !f.holdComplete {
		lowest = min(lowest, f.bound)
	}
	f.released = max(f.released, lowest)
}

// inFlight reports whether a subtask has yet to report an event that was sent to it.
func (f *Frontier) inFlight() bool {
	for _, m := range f.members {
		if !m.left && m.Seq < m.sent {
			return true
		}
	}
	return false
}

// Released returns the watermark that every subtask may emit. limited is true if
// the last discovery, and not a split, keeps it from being higher. idle is true if
// all subtasks are idle and nothing remains to be released.
func (f *Frontier) Released(subtask int) (watermark int64, limited, idle bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members[subtask].known = f.release()
	return f.releasedLocked()
}

func (f *Frontier) releasedLocked() (watermark int64, limited, idle bool) {
	limited = f.discovers && f.released == f.bound && f.bound < f.reached
	// Each scan of a quiet folder sends events without splits. They must not wake the source, or a scheduled run could end
	// at that moment.
	awaitsSplits := f.hold < unlimited || slices.ContainsFunc(f.members, func(m member) bool { return m.unreported() < unlimited })
	return f.released, limited, !f.idleSince.IsZero() && f.released >= f.reached && !awaitsSplits
}

// QuietAt returns the beginning of the last finished discovery, if all subtasks
// had been idle for d by then and still are. Otherwise it returns the zero time.
func (f *Frontier) QuietAt(d time.Duration) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.idleSince.IsZero() || f.inFlight() || f.discoveredAt.Sub(f.idleSince) < d {
		return time.Time{}
	}
	return f.discoveredAt
}

// EnumeratorStarted is called when the enumerator's Start has returned.
func (f *Frontier) EnumeratorStarted() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.started = true
	f.update()
}

// Discovers declares that the enumerator looks for splits periodically. It reports
// whether the subtasks need to be informed of the rounds.
func (f *Frontier) Discovers() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.discovers = true
	return f.wanted || f.feedsAssigner
}

// Round is one discovery.
type Round struct {
	epoch, reached int64
	began          time.Time
	// last is true if the round has begun after the backlog of a scheduled run.
	last bool
}

// Begin is called before the enumerator lists the input.
func (f *Frontier) Begin() Round {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Round{f.epoch, f.reached, time.Now(), f.last.isDue}
}

// Done is called when all splits that the round has found were sent to subtasks.
func (f *Frontier) Done(r Round) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.epoch == f.epoch {
		f.bound, f.discoveredAt = max(f.bound, r.reached), r.began
		f.last.done = f.last.done || r.last
		f.update()
	}
	f.finishForAssigners(r)
}

type contextKey struct{}

// NewContext returns the context for the enumerator of the source.
func NewContext(ctx context.Context, f *Frontier) context.Context {
	return context.WithValue(ctx, contextKey{}, f)
}

// FromContext returns the frontier of an enumerator's context, or nil.
func FromContext(ctx context.Context) *Frontier {
	f, _ := ctx.Value(contextKey{}).(*Frontier)
	return f
}
