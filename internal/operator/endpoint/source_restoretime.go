package endpoint

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

// restoredTime gives the splits of a subtask their watermarks from the restored snapshot.
//
// A watermark is a promise about the records after one position, under one strategy. It is discarded whenever that
// promise is in doubt: event time then waits for the split's next record, which delays results but loses none.
type restoredTime struct {
	// unclaimed has the valid times of the splits of all stored subtasks, because splits move between subtasks.
	unclaimed map[string]splittime.Split
	// positions has each stored split, both encoded and as describePosition returns it. It is nil if the source has no
	// positions, and once settled is true.
	positions map[string]bool
	// returned has the times of the splits that went back to the enumerator. Subtask 0 stores them until it is settled,
	// or a snapshot during a slow start would lose them.
	returned []splittime.Unassigned
	// claimed has the times of the subtask's own splits, until they take effect.
	claimed map[string]splittime.Split
	// resumed has the subtask's splits that have a restored time.
	resumed map[string]*behindCheck
	// highest is the highest watermark that any subtask can restore, or watermark.None.
	highest int64
	// settled is true once the subtask has all splits that the enumerator found at its start.
	settled bool
	// lost is why a watermark was not restored, or "".
	lost string
	// checked is true once warnIfStanding has nothing more to do.
	checked bool
}

// loadTimes reads the event time of the restored snapshot.
func (o *sourceOp) loadTimes(from *stage.Restore) {
	r, strategy := &o.restored, o.strategy.Identity()
	r.unclaimed, r.claimed = map[string]splittime.Split{}, map[string]splittime.Split{}
	r.resumed = map[string]*behindCheck{}
	finished := make([]*splittime.Finished, len(from.Source.Subtasks))
	latest := latestWatermark(o.Context, o.splits)
	var unassigned []splittime.Unassigned
	for i, s := range from.Source.Subtasks {
		if why := whyDiscarded(from, &s, strategy); why != "" {
			r.lost = why
			continue
		}
		for _, t := range notAhead(s.EventTime.Splits, latest) {
			r.unclaimed[t.ID] = t
		}
		if i%o.Context.Parallelism == o.Context.Subtask {
			o.splits.RestoreFinishedAhead(s.EventTime.Ahead)
		}
		unassigned = append(unassigned, s.EventTime.Unassigned...)
		finished[i] = s.EventTime.Finished
		if f := finished[i]; f != nil {
			r.highest = max(r.highest, f.Watermark)
		}
	}
	o.restoreFinished(finished)
	hasTimes := len(r.unclaimed) > 0 || len(unassigned) > 0
	if hasTimes && from.Source.Acknowledgments == "" {
		o.loadPositions(from, unassigned)
	}
	r.highest = max(r.highest, o.shared.floor)
	for _, t := range r.unclaimed {
		r.highest = max(r.highest, t.Watermark)
	}
}

// loadPositions notes the positions at which the restored times hold, and adds the times of unassigned splits.
func (o *sourceOp) loadPositions(from *stage.Restore, unassigned []splittime.Unassigned) {
	r := &o.restored
	r.positions = map[string]bool{}
	byID := map[string]string{}
	for _, s := range from.Source.Subtasks {
		for _, split := range s.Splits {
			id, position, _ := o.factory.DescribeSplit(split) // The split has been decoded before.
			byID[id] = position
			r.positions[string(split)] = true
		}
	}
	for _, u := range unassigned {
		// If another subtask had the split after all, only that subtask knew whether the time still held.
		if _, assigned := byID[u.ID]; !assigned && u.Watermark <= latestWatermark(o.Context, o.splits) {
			byID[u.ID] = u.Position
			r.unclaimed[u.ID] = u.Split
		}
	}
	keepsReturned := o.Context.Subtask == 0 && o.factory.ReassignSplits()
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		r.positions[positionKey(id, byID[id])] = true
		if t, ok := r.unclaimed[id]; ok && keepsReturned {
			r.returned = append(r.returned, splittime.Unassigned{Split: t, Position: byID[id]})
		}
	}
}

func positionKey(id, position string) string { return id + "\x00" + position }

// describePosition identifies a position even if the split's encoding varies.
func (o *sourceOp) describePosition(split []byte) string {
	id, position, _ := o.factory.DescribeSplit(split) // The split has been decoded before.
	return positionKey(id, position)
}

// claimAssigned is claimTime for a split that has come from the snapshot or from the enumerator.
func (o *sourceOp) claimAssigned(id string, encoded []byte) {
	r := &o.restored
	switch _, stored := r.unclaimed[id]; {
	case !stored:
	case r.settled: // Its watermark could overtake the splits that are assigned even later.
		r.lost = "the enumerator has not assigned all restored splits at its start"
	case r.positions != nil && !r.positions[string(encoded)] && !r.positions[o.describePosition(encoded)]:
		r.lost = "a split does not begin at its stored position"
	default:
		o.claimTime(id)
	}
	delete(r.unclaimed, id)
}

// claimTime takes the stored time of a split that the subtask has just added, if there is one.
func (o *sourceOp) claimTime(id string) {
	r := &o.restored
	t, stored := r.unclaimed[id]
	if !stored {
		return
	}
	if r.settled {
		o.splits.Restore(t)
	} else {
		r.claimed[id] = t
	}
	r.resumed[id] = new(newBehindCheck(t.Watermark))
	delete(r.unclaimed, id)
}

// checkRestoredTime compares a batch of a split with the split's restored watermark, before the batch is emitted.
func (o *sourceOp) checkRestoredTime(id string, times []int64) {
	r := &o.restored
	if r.resumed == nil {
		return
	}
	switch behind, ok := r.resumed[id]; {
	case ok:
		behind.observe(o.Context, times)
	case o.shared.emitted == watermark.None: // A later split cannot lower the watermark of the subtask.
		o.Context.WithdrawRestoredTime()
	}
}

// applyTimes handles stage.SourceEvent.FirstSplitsAssigned.
func (o *sourceOp) applyTimes() {
	r := &o.restored
	for _, t := range r.claimed {
		o.splits.Restore(t)
	}
	r.claimed, r.positions, r.returned = nil, nil, nil
	r.settled = true
}

// saveTimes returns the event time for a snapshot. It includes the restored times that have not taken effect yet.
func (o *sourceOp) saveTimes() *splittime.Saved {
	o.EnterUserCode() // the watermark generators
	saved := saveSplitTimes(o.Context, o.splits)
	o.LeaveUserCode()
	for _, t := range o.restored.claimed {
		saved.Splits = append(saved.Splits, t)
	}
	slices.SortFunc(saved.Splits, func(a, b splittime.Split) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(b.Watermark, a.Watermark))
	})
	saved.Splits = slices.CompactFunc(saved.Splits, func(a, b splittime.Split) bool { return a.ID == b.ID })
	if wait := o.queue.redelivery; wait != nil {
		for i, t := range saved.Splits {
			saved.Splits[i] = splittime.Split{ID: t.ID, Watermark: min(t.Watermark, wait.limit), Ahead: t.Ahead}
		}
	}
	saved.Splits = notAhead(saved.Splits, latestWatermark(o.Context, o.splits))
	for _, u := range o.restored.returned {
		if _, unclaimed := o.restored.unclaimed[u.ID]; unclaimed {
			saved.Unassigned = append(saved.Unassigned, u)
		}
	}
	saved.Finished = o.saveFinished()
	return &saved
}

// standsAfter is how long a restored source is polled before the job warns that it has no event time.
const standsAfter = 10 * time.Second

// warnIfStanding warns if a restored source has no event time. Package stall cannot tell that, because results may be
// overdue although no record arrives.
func (o *sourceOp) warnIfStanding() {
	r, c := &o.restored, o.Context
	if r.checked || r.unclaimed == nil || o.clock.polled < standsAfter || o.queue.redelivery != nil {
		return
	}
	r.checked = true
	if !c.FeedsEventTime || o.splits.Len() == 0 || o.splits.Watermark() != watermark.None || o.shared.emitted != watermark.None {
		return
	}
	if o.splits.HasAhead() { // Event time waits for the clock, as it did before the restore.
		return
	}
	cause := cmp.Or(r.lost, "a split is new, has never had a record, or is ahead of the clock by more than MaxAhead")
	ids := o.splits.WithoutWatermark()
	c.Logger.Warn("event time stands still after the restore, because "+cause+": windows, joins and event timers wait "+
		"for the next record of each split without a watermark; with Idle in the watermark strategy, one record is enough",
		"splits", len(ids), "first", ids[:min(len(ids), 5)])
}
