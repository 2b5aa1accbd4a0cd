package splittime

import (
	"time"

	"github.com/weirstream/weir/internal/base/amortize"
	"github.com/weirstream/weir/internal/base/ordered"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Tracker computes the watermark of one source subtask from the records of its splits. It is not
// safe for concurrent use.
//
// OnBatch must see the records of a split before they are emitted. Tick advances the idle clocks.
// Advance computes the output; call it at the watermark interval and whenever OnBatch requests it.
//
// The rules are those of Combiner, with two exceptions. A new split holds back the output even if
// it starts behind it. And the output never reaches End: a subtask without splits counts as one
// quiet split until Unassigned is called.
//
// No call that follows a batch visits all splits each time. Advance takes the watermarks of the splits that have had
// records, so the output is exact. What can change without records, the idle clocks and the result of a generator that
// reads a clock, is checked in passes over all splits. Package amortize spaces them out if there are many splits.
type Tracker struct {
	strategy Strategy
	combined Combiner
	splits   ordered.Map[string, *split]
	// byChannel has nil for the placeholder and for the free channels.
	byChannel []*split
	// busy holds the splits that are not idle, by channel, so that idle splits cost no time.
	busy ordered.Map[int, *split]
	// changed holds the splits that are new or have had records since the last Advance.
	changed []*split
	// generatorPasses and backlogPasses space out the passes of Advance and of SlowestWithBacklog.
	generatorPasses, backlogPasses amortize.Schedule
	free                           []int
	last                           *split
	// placeholder occupies channel 0 while the subtask has no splits.
	placeholder *split
	// withoutSplits is how long the subtask has had no splits, in milliseconds. It differs from the
	// quiet time of placeholder, which includes that of the last split.
	withoutSplits int64
	// reported and reportedIdle are the output that Advance and OnBatch have reported.
	reported     int64
	reportedIdle bool
	// limit is the argument of the last Align, or End before the first call.
	limit int64

	clocks idleClocks
	ahead  aheadSplits
	// caughtUp is the function of Confirm, or nil.
	caughtUp func(split string) (time.Time, bool)
	// idleChecked is when caughtUp was last called for the idle splits.
	idleChecked time.Time
	// wall is the argument of the last FollowWallClock, if hasFollowed is true.
	wall        int64
	hasFollowed bool
	// finished is the highest watermark of the released splits.
	finished int64
	// advanced is the result of Advanced.
	advanced  bool
	lastBatch Batch
}

// split tracks the generator and the quiet time of one split.
type split struct {
	id        string
	channel   int
	generator Generator
	// isChanged is true while the split is in Tracker.changed.
	isChanged bool
	// countedTo is the value of idleClocks.running up to which quiet has counted.
	countedTo int64
	// quiet is in milliseconds. sawRecords is true if records arrived since the last tick.
	quiet      int64
	sawRecords bool
	// hadRecords is true after the first record. Until then, wasIdle is true if the split was restored as idle.
	hadRecords, wasIdle bool
	// slept is true from the split's idle status until its next record.
	slept bool
	// quietSince is the restored Split.QuietSince. It applies until hadRecords is true.
	quietSince int64
	// confirmed is the reader's confirmation up to which quiet has counted, or zero.
	confirmed time.Time
	// unconfirmed is the part of quiet that was added without confirmations since the last
	// FollowWallClock.
	unconfirmed int64
	ahead       splitAhead
}

// NewTracker returns the tracker of a source subtask that has no split yet.
func NewTracker(s Strategy) *Tracker {
	return &Tracker{
		strategy:    s,
		combined:    *NewCombiner(1),
		byChannel:   []*split{nil},
		placeholder: &split{sawRecords: true},
		reported:    None,
		limit:       End,
		finished:    None,
	}
}

// Strategy returns the argument of NewTracker.
func (s *Tracker) Strategy() Strategy { return s.strategy }

// Add registers a split, which holds back the output until its first record arrives. Adding a known
// split has no effect.
func (s *Tracker) Add(id string) { s.get(id) }

// Unassigned records that no split is available for the subtask at present. A subtask without
// splits then becomes idle immediately, regardless of the idle timeout. Until this call the subtask
// holds back the output, because its first split may be about to arrive.
func (s *Tracker) Unassigned() {
	if s.Len() == 0 {
		s.combined.SetIdle(0)
	}
}

// AwaitSplits reverses Unassigned. The subtask must have no splits.
func (s *Tracker) AwaitSplits() {
	*s.placeholder = split{sawRecords: true}
	s.withoutSplits = 0
	s.combined.SetActive(0)
}

// Finished returns the highest watermark of the splits that were released, or None.
func (s *Tracker) Finished() int64 { return s.finished }

// Waiting returns how long the subtask has held back the output without having a split, as counted
// by Tick. It returns 0 if the subtask has a split or Unassigned was called.
func (s *Tracker) Waiting() time.Duration {
	if s.Len() > 0 || s.strategy.Generate == nil || s.combined.channels[0].state == idle {
		return 0
	}
	return time.Duration(s.withoutSplits) * time.Millisecond
}

// Len returns the number of splits.
func (s *Tracker) Len() int { return s.splits.Len() }

// Release removes a split that is finished or was handed back.
func (s *Tracker) Release(id string) {
	sp := s.splits.Get(id)
	if sp == nil {
		return
	}
	s.raise(sp)
	s.finishAhead(sp)
	s.finished = max(s.finished, s.combined.channels[sp.channel].watermark)
	if s.Len() == 1 {
		*s.placeholder = split{quiet: sp.quiet, sawRecords: sp.sawRecords, countedTo: sp.countedTo}
		s.withoutSplits = 0
		ch := s.combined.channels[sp.channel]
		s.combined.set(0, channel{watermark: ch.watermark, state: ch.state, behind: ch.behind})
	}
	s.combined.leave(sp.channel)
	s.free = append(s.free, sp.channel)
	s.byChannel[sp.channel] = nil
	s.splits.Delete(id)
	s.busy.Delete(sp.channel)
	s.last = nil
}

func (s *Tracker) get(id string) *split {
	if s.last != nil && s.last.id == id {
		return s.last
	}
	sp := s.splits.Get(id)
	if sp == nil {
		sp = s.add(id)
	}
	s.last = sp
	return sp
}

func (s *Tracker) add(id string) *split {
	sp := &split{id: id, sawRecords: true, ahead: splitAhead{highest: None}}
	if n := len(s.free); n > 0 {
		sp.channel, s.free = s.free[n-1], s.free[:n-1]
	} else {
		sp.channel = s.combined.grow()
		s.byChannel = append(s.byChannel, nil)
	}
	s.byChannel[sp.channel] = sp
	s.combined.set(sp.channel, channel{watermark: None})
	s.combined.setState(0, gone, false)
	s.combined.recompute(false) // active, before the split's first record
	if s.strategy.Generate != nil {
		sp.generator = s.strategy.Generate()
	}
	s.splits.Set(id, sp)
	s.busy.Set(sp.channel, sp)
	s.noteChange(sp) // A generator may have a watermark before its first record.
	return sp
}

// noteChange makes the next Advance ask the generator of a split.
func (s *Tracker) noteChange(sp *split) {
	if sp.generator != nil && !sp.isChanged {
		sp.isChanged = true
		s.changed = append(s.changed, sp)
	}
}

// Step is the result of OnBatch.
type Step struct {
	// Taken is the number of records consumed. The caller emits them and then passes the remaining
	// records to OnBatch again.
	Taken int
	// Active is true if the output was idle. The caller must forward the active status before it
	// emits the records.
	Active bool
	// Forward is true if the caller must call Advance right after it has emitted the consumed
	// records, and forward the change before anything else.
	Forward bool
}

// OnBatch receives records of a split, with their event times, before they are emitted. wall is the
// wall clock in milliseconds.
func (s *Tracker) OnBatch(id string, vals erased.Slice, times []int64, wall int64) Step {
	return s.OnStamped(id, vals, times, nil, wall)
}

// OnStamped is OnBatch for records whose event times have replaced timestamps of the source. source has those
// timestamps, which tell when the records were written. It is nil if there are none.
func (s *Tracker) OnStamped(id string, vals erased.Slice, times, source []int64, wall int64) Step {
	if vals.Len == 0 {
		return Step{}
	}
	sp := s.get(id)
	s.lastBatch = Batch{Watermark: s.combined.channels[sp.channel].watermark, Woke: sp.slept}
	sp.slept = false
	sp.sawRecords = true
	sp.hadRecords = true
	sp.wasIdle = false
	s.noteChange(sp)
	s.setDrained(sp, false)
	var step Step
	if s.combined.channels[sp.channel].state == idle {
		s.raise(sp)
		s.combined.SetActive(sp.channel)
		s.busy.Set(sp.channel, sp)
		step.Forward = true
	}
	if s.reportedIdle && !s.combined.idle {
		s.reportedIdle, step.Active = false, true
	}
	s.offer(sp, vals, &stamps{times[:vals.Len], source, wall, s.strategy.maxAheadAt(wall)}, &step)
	if s.limit < End && !s.isPaused(sp) && sp.generator != nil && sp.generator.Current() > s.limit {
		step.Forward = true // otherwise the split could run far ahead before the next interval
	}
	return step
}

// Batch describes the records of one call of OnBatch.
type Batch struct {
	// Watermark is that of the split before the records.
	Watermark int64
	// Woke is true if the split has been idle since its previous records.
	Woke bool
	// Disordered is true if a record is at or before Watermark.
	Disordered bool
}

// LastBatch describes the records of the last OnBatch.
func (s *Tracker) LastBatch() Batch { return s.lastBatch }

// offer passes the records that may advance the watermark to the generator.
func (s *Tracker) offer(sp *split, vals erased.Slice, b *stamps, step *Step) {
	times := b.times
	lowest, highest := End, None
	rest := times
	for ; len(rest) >= 4; rest = rest[4:] { // The inner comparisons do not wait for each other.
		lowest = min(lowest, min(min(rest[0], rest[1]), min(rest[2], rest[3])))
		highest = max(highest, max(max(rest[0], rest[1]), max(rest[2], rest[3])))
	}
	for _, t := range rest {
		lowest, highest = min(lowest, t), max(highest, t)
	}
	s.lastBatch.Disordered = lowest != None && lowest <= s.lastBatch.Watermark
	if s.lastBatch.Disordered && s.strategy.WallLag > 0 { // The wall clock may have raised that watermark.
		s.lastBatch.Disordered = lowest <= sp.generator.Current()
	}
	var cut bool
	switch g, isBounded := sp.generator.(*bounded); {
	case sp.generator == nil:
		step.Taken = vals.Len
	case lowest == None || b.mayBeAhead(highest):
		step.Taken, cut = offerCounting(sp.generator, vals, s.strategy.Records, b)
		s.sortOut(sp, vals, b, step.Taken)
	case isBounded: // The generator would only look for the highest time again.
		step.Taken, g.highest = vals.Len, max(g.highest, highest)
		s.noteCorrect(sp, highest)
	default:
		step.Taken, cut = callGenerator(sp.generator, vals, times)
		s.noteCorrect(sp, highest)
	}
	step.Forward = step.Forward || cut
}

// offerCounting passes to g each run of records that may advance the watermark.
func offerCounting(g Generator, vals erased.Slice, records *erased.Type, b *stamps) (taken int, forward bool) {
	times := b.times
	for i := 0; i < len(times); {
		if !b.counts(i) {
			i++
			continue
		}
		j := i + 1
		for j < len(times) && b.counts(j) {
			j++
		}
		n, forward := callGenerator(g, records.Sub(vals, i, j), times[i:j])
		if forward {
			return i + n, true
		}
		i = j
	}
	return len(times), false
}

// callGenerator calls g.OnBatch and enforces its contract: at least one record is consumed, and
// leaving records unconsumed implies forward.
func callGenerator(g Generator, vals erased.Slice, times []int64) (taken int, forward bool) {
	taken, forward = g.OnBatch(vals, times)
	taken = min(max(taken, 1), vals.Len)
	return taken, forward || taken < vals.Len
}

// Advance computes the output from the splits' generators and idle clocks, and returns the change
// to forward.
func (s *Tracker) Advance() Change {
	// A split must have its latest watermark when it falls idle, which only a pass of Tick can cause.
	mayFallIdle := s.clocks.haveMoved && s.strategy.Idle > 0
	s.clocks.haveMoved = false
	s.askGenerators(s.generatorPasses.Due(s.busy.Len()) || mayFallIdle)
	s.combined.recompute(false)
	if s.Len() == 0 && s.strategy.Idle > 0 {
		s.idleIfQuiet(s.placeholder)
	}
	if mayFallIdle {
		for _, sp := range s.busy.All() {
			s.idleIfQuiet(sp)
		}
	}
	c := Change{s.combined.output > s.reported, s.combined.idle != s.reportedIdle}
	s.reported, s.reportedIdle = s.combined.output, s.combined.idle
	return c
}

// askGenerators raises the watermarks of the changed splits or, if all is true, of all splits that are not idle.
func (s *Tracker) askGenerators(all bool) {
	for _, sp := range s.changed {
		sp.isChanged = false
		if isReleased := s.byChannel[sp.channel] != sp; !all && !isReleased {
			s.raise(sp)
		}
	}
	clear(s.changed)
	s.changed = s.changed[:0]
	if all {
		for _, sp := range s.busy.All() {
			s.raise(sp)
		}
	}
}

// raise copies the watermark of a split's generator to its channel. The value is capped below End,
// because a generator must not end event time.
func (s *Tracker) raise(sp *split) {
	if sp.generator != nil {
		s.advance(sp, min(sp.generator.Current(), End-1))
	}
}

// advance raises the watermark of a split to a value that does not come from a snapshot.
func (s *Tracker) advance(sp *split, watermark int64) {
	s.advanced = s.advanced || watermark > s.combined.channels[sp.channel].watermark
	s.combined.raise(sp.channel, watermark)
}

// Advanced reports whether a generator or the wall clock has raised the watermark of any split. Restore does not count.
func (s *Tracker) Advanced() bool { return s.advanced }

// idleIfQuiet marks a split as idle if it has been quiet for the idle timeout.
func (s *Tracker) idleIfQuiet(sp *split) {
	if !sp.sawRecords && sp.quiet >= s.strategy.Idle {
		sp.slept = true
		s.combined.SetIdle(sp.channel)
		s.busy.Delete(sp.channel)
	}
}

// Watermark returns the output of the last Advance, or None before the first.
func (s *Tracker) Watermark() int64 { return s.reported }

// Idle reports whether the output is idle, that is, whether every split has been quiet for the idle
// timeout.
func (s *Tracker) Idle() bool { return s.reportedIdle }
