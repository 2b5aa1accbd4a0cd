package endpoint

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/watermark"
)

// inputSplits has a watermark for each split of an assigner's input. After a shuffle, the whole input is one split.
//
// A split counts only while it may have unread records, or once it has passed on a record. A partition that is empty,
// or whose records all go to another branch, thus does not stop event time.
type inputSplits struct {
	// Tracker has the splits that count.
	*splittime.Tracker
	// known has the splits that count or have counted, and are not finished.
	known map[string]*inputSplitState
	// reading is the split of the next records, or "" if it is not known, as for the restored records of an AsyncMap.
	reading string
	// announced is true after the first stage.SplitChange.
	announced bool
	// unclaimed has the stored splits of all subtasks until they are announced, because splits move between subtasks.
	unclaimed map[string]splittime.Split
	// reached is the last result of advance.
	reached int64
	// spare is asked while no split counts, because a custom generator may follow a clock. Otherwise it is nil.
	spare         splittime.Generator
	spareAdvanced bool
}

type inputSplitState struct {
	// hasPassed is true once the split has passed on a record in any run. hasRecords refers to this run.
	hasPassed, hasRecords bool
	hasBacklog            bool
}

// change applies a new state of a split, other than stage.SplitRead.
func (s *inputSplits) change(c stage.SplitChange) {
	s.announced = true
	if c.State == stage.SplitFinished {
		s.Release(c.ID)
		delete(s.known, c.ID)
		delete(s.unclaimed, c.ID)
		return
	}
	split := s.state(c.ID)
	split.hasBacklog = c.State == stage.SplitBacklog
	if c.State == stage.SplitCaughtUp && !split.hasPassed {
		s.Release(c.ID)
	} else {
		s.Add(c.ID)
	}
}

// state returns the state of a split. A new split gets its stored watermark.
func (s *inputSplits) state(id string) *inputSplitState {
	split := s.known[id]
	if split != nil {
		return split
	}
	stored, isStored := s.unclaimed[id]
	split = &inputSplitState{hasPassed: isStored}
	s.known[id] = split
	if isStored {
		s.Add(id)
		s.Restore(stored)
		delete(s.unclaimed, id)
	}
	return split
}

// onBatch is splittime.Tracker.OnStamped for the split that is being read.
func (s *inputSplits) onBatch(vals erased.Slice, times, source []int64, now int64) splittime.Step {
	if s.reading == "" {
		return splittime.Step{Taken: vals.Len}
	}
	split := s.state(s.reading)
	split.hasPassed, split.hasRecords = true, true
	return s.OnStamped(s.reading, vals, times, source, now)
}

// advance asks the generators, and returns the event time of the splits.
func (s *inputSplits) advance() int64 {
	s.Advance()
	s.reached = max(s.reached, s.Watermark())
	if !s.announced || s.Len() > 0 {
		s.spare = nil
		return s.reached
	}
	s.reached = max(s.reached, s.Finished()) // The file that has ended last need not be the newest.
	if s.spare == nil {
		s.spare = s.Strategy().Generate()
	}
	if wm := min(s.spare.Current(), watermark.End-1); wm > s.reached {
		s.reached, s.spareAdvanced = wm, true
	}
	return s.reached
}

// slowest returns the split whose records hold back other splits. It returns "" if no split does.
func (s *inputSplits) slowest() string {
	if id, _, ok := s.Slowest(); ok && s.Len() > 1 && s.known[id].hasPassed {
		return id
	}
	return ""
}

// save returns splittime.Saved.InputSplits, given the times of all splits that count. An idle split is left out, so
// after a restore it counts as little as one that has never had a record, unless it has times that wait for the clock.
func (s *inputSplits) save(times []splittime.Split) []splittime.Split {
	times = slices.DeleteFunc(times, func(t splittime.Split) bool {
		return t.ID == inputSplit || t.Idle && t.Ahead == nil || !s.known[t.ID].hasPassed
	})
	// While the sources start, the splits of which they have yet to learn hold event time without a watermark.
	if starting := !s.announced || len(s.WithoutWatermark()) > 0; starting {
		times = slices.AppendSeq(times, maps.Values(s.unclaimed))
	}
	slices.SortFunc(times, func(a, b splittime.Split) int { return cmp.Compare(a.ID, b.ID) })
	return times
}

// restore takes the splits of one stored subtask. If several have stored a split, the highest watermark is the newest.
func (s *inputSplits) restore(stored []splittime.Split) {
	for _, t := range stored {
		if other, ok := s.unclaimed[t.ID]; !ok || t.Watermark > other.Watermark {
			s.unclaimed[t.ID] = t
		}
	}
}

// openSplits creates the trackers of the subtask.
func (o *assignerOp) openSplits() {
	o.splits = inputSplits{
		Tracker: splittime.NewTracker(*o.strategy), known: map[string]*inputSplitState{}, unclaimed: map[string]splittime.Split{},
		reached: watermark.None,
	}
	o.discovery = newDiscoveryLimit()
	whole := o.splits.Strategy()
	whole.Generate = func() splittime.Generator { return noWatermarks{} }
	whole.MaxAhead, whole.LimitsAhead = watermark.End, true // The splits take care of records that are ahead.
	o.whole = splittime.NewTracker(whole)
	o.whole.Add(inputSplit)
	if o.Context.TracksSplits() {
		o.splits.Confirm(o.confirmQuiet)
	} else {
		o.ChangeSplits([]stage.SplitChange{{ID: inputSplit, State: stage.SplitUnread}, {ID: inputSplit, State: stage.SplitRead}})
	}
}

// ChangeSplits implements stage.TimeAssigner.
func (o *assignerOp) ChangeSplits(changes []stage.SplitChange) {
	o.EnterUserCode() // the watermark generators
	for _, c := range changes {
		switch c.State {
		case stage.SplitRead:
			o.splits.reading = c.ID
		case stage.SplitsDiscovered:
			o.discovery.discovered(c.ID, c.At)
		default:
			o.splits.change(c)
		}
	}
	o.LeaveUserCode()
	if o.splits.Len() > 0 {
		o.setResting(false)
	}
}

// setResting issues the notice inputtime.Rests or Reads if that status has changed.
func (o *assignerOp) setResting(rests bool) {
	switch {
	case rests == o.rests:
	case rests:
		o.Context.Notify(inputtime.Rests, 0)
	default:
		o.Context.Notify(inputtime.Reads, 0)
	}
	o.rests = rests
}

// confirmQuiet is the function of splittime.Tracker.Confirm. A split with a backlog is not quiet. The end of a scheduled
// run's backlog confirms that a split without records has been quiet since an earlier run.
func (o *assignerOp) confirmQuiet(id string) (at time.Time, ok bool) {
	switch split, c := o.splits.known[id], o.Context; {
	case split == nil:
		return time.Time{}, false
	case split.hasBacklog:
		return time.Time{}, true
	case c.ScheduledRun && c.BacklogReceived() && !split.hasRecords:
		return time.Now().Add(-o.wait.withheld), true
	}
	return time.Time{}, false
}

// noWatermarks is the generator of assignerOp.whole.
type noWatermarks struct{}

func (noWatermarks) OnBatch(vals erased.Slice, _ []int64) (int, bool) { return vals.Len, false }
func (noWatermarks) Current() int64                                   { return watermark.None }
