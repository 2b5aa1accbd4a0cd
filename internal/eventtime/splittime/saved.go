package splittime

import "time"

// Saved is the event time of the splits of one subtask.
type Saved struct {
	// Strategy identifies the watermark strategy. See HoldsFor.
	Strategy string `json:"strategy"`
	// Splits omits the splits that are not idle, and have neither a watermark nor times that are ahead.
	Splits []Split `json:"splits,omitempty"`
	// Unassigned has the restored times of the splits that the enumerator has yet to give back to a reader.
	Unassigned []Unassigned `json:"unassigned,omitempty"`
	// Finished is nil if a source subtask or an assigner has nothing to store beyond its splits.
	Finished *Finished `json:"finished,omitempty"`
	// InputSplits has the splits that an assigner keeps apart, if they have passed on a record and are not idle.
	InputSplits []Split `json:"input_splits,omitempty"`
	// Ahead has the waiting times of the finished splits, or is nil.
	Ahead *Ahead `json:"ahead,omitempty"`
	// Delay is how far the watermark of an assigner trails the times of its input, in milliseconds, or 0 if it is unknown.
	Delay int64 `json:"delay,omitempty"`
	// InputTime is the highest time in the input of an assigner, or nil.
	InputTime *int64 `json:"input_time,omitempty"`
	// Highest is the highest watermark that a subtask of an assigner had before a restore lowered it. It is nil once
	// this subtask has reached that watermark.
	Highest *int64 `json:"highest,omitempty"`
}

// Finished is the event time that outlasts the splits of a source subtask.
type Finished struct {
	// Watermark is the highest of the finished splits, or math.MinInt64. It applies while the subtask has no split.
	Watermark int64 `json:"watermark"`
	// Floor is the event time at the last switch of a hybrid source, or nil. It also applies to later splits.
	Floor *int64 `json:"floor,omitempty"`
	// Idle is true if the subtask had no split and was idle.
	Idle bool `json:"idle,omitempty"`
	// QuietSince is the wall clock in milliseconds since which the subtask has waited for a split, or 0.
	QuietSince int64 `json:"quiet_since,omitempty"`
}

// RestoreFinished raises the result of Finished.
func (s *Tracker) RestoreFinished(watermark int64) { s.finished = max(s.finished, watermark) }

// Split is the event time of one split.
type Split struct {
	ID string `json:"id"`
	// Watermark is in milliseconds since the epoch. It is math.MinInt64 if there is none.
	Watermark int64 `json:"watermark"`
	Idle      bool  `json:"idle,omitempty"`
	// QuietSince is the wall clock in milliseconds since which the split has had no records. It is 0 unless
	// SaveQuiet has set it.
	QuietSince int64 `json:"quiet_since,omitempty"`
	// Ahead is nil unless the last records of the split were ahead.
	Ahead *Ahead `json:"ahead,omitempty"`
}

// Unassigned is the event time of a split that no reader has.
type Unassigned struct {
	Split
	// Position describes where the split must begin for the time to hold.
	Position string `json:"position"`
}

// Combine returns the watermark that follows from saved splits: the lowest of the active splits or, if all are idle,
// the highest. It returns None if there is no split.
func Combine(splits []Split) int64 {
	lowest, highest := End, None
	for _, s := range splits {
		highest = max(highest, s.Watermark)
		if !s.Idle {
			lowest = min(lowest, s.Watermark)
		}
	}
	return min(lowest, highest)
}

// CombineAhead returns the waiting times of saved splits whose records are redistributed, or nil. They apply only if no
// active split has a watermark from correct records, because that split would hold event time.
func CombineAhead(splits []Split) (all *Ahead) {
	for _, s := range splits {
		switch {
		case s.Ahead == nil && !s.Idle && s.Watermark != None:
			return nil
		case s.Ahead == nil:
		case all == nil:
			all = s.Ahead.clone()
		default:
			all.join(s.Ahead)
		}
	}
	return all
}

// Save returns the event time of the splits after all records so far. It does not change the output.
func (s *Tracker) Save() Saved {
	saved := Saved{Strategy: s.strategy.Identity(), Ahead: s.saveFinishedAhead()}
	for _, sp := range s.splits.All() {
		if t := s.save(sp); t.Watermark != None || t.Idle || t.Ahead != nil {
			saved.Splits = append(saved.Splits, t)
		}
	}
	return saved
}

func (s *Tracker) save(sp *split) Split {
	c := s.combined.channels[sp.channel]
	t := Split{ID: sp.id, Watermark: c.watermark, Idle: c.state == idle || sp.wasIdle}
	if sp.generator != nil {
		t.Watermark = max(t.Watermark, min(sp.generator.Current(), End-1))
	}
	if sp.ahead.waits {
		t.Ahead = sp.ahead.times.clone()
	}
	return t
}

// Restore raises the watermark of a known split to a saved value, and makes the split active. If it was idle and has
// had no records since, it becomes idle again as soon as its reader confirms that it is empty.
func (s *Tracker) Restore(saved Split) {
	sp := s.splits.Get(saved.ID)
	if sp == nil {
		return
	}
	s.combined.raise(sp.channel, min(saved.Watermark, End-1))
	s.restoreAhead(sp, saved)
	saved.Idle = saved.Idle && s.QuietTimeout() > 0 // The strategy may have lost its timeout.
	sp.wasIdle, sp.quietSince = saved.Idle && !sp.hadRecords, saved.QuietSince
	sp.slept = sp.slept || sp.wasIdle
	if sp.quietSince != 0 { // The next confirmation applies the stored time.
		sp.confirmed = time.Time{}
	}
	// Only the change from active to idle releases the watermark of a quiet split.
	if s.combined.channels[sp.channel].state == idle {
		s.combined.setState(sp.channel, active, false)
		sp.sawRecords = true
		s.busy.Set(sp.channel, sp)
		s.noteChange(sp)
	}
}

// WithoutWatermark returns the ids of the splits that had no watermark at the last Advance.
func (s *Tracker) WithoutWatermark() (ids []string) {
	for _, sp := range s.splits.All() {
		if s.combined.channels[sp.channel].watermark == None {
			ids = append(ids, sp.id)
		}
	}
	return ids
}
