package snapshot

import (
	"cmp"
	"slices"
)

// Downtime is a span of the wall clock in which a job did not run, in milliseconds since the epoch.
type Downtime struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Downtimes are ascending and do not overlap. As an entry.Hold, they do not count toward the age of a value.
type Downtimes []Downtime

// maxDowntimes bounds the list of a job that restarts often and never catches up.
const maxDowntimes = 16

// Keeps implements entry.Hold.
func (d Downtimes) Keeps(at, lifetime, now int64, _ []byte) bool {
	age := now - at
	for _, down := range d {
		age -= max(0, min(down.To, now)-max(down.From, at))
	}
	return age < lifetime
}

// EndedAt returns a copy whose last downtime ends no later than at now. d must not be empty.
func (d Downtimes) EndedAt(now int64) Downtimes {
	ended := slices.Clone(d)
	last := &ended[len(ended)-1]
	last.To = max(last.From, min(last.To, now))
	return ended
}

// Downtimes returns the union of further downtimes and those of all subtasks, between which keys may move.
func (op *Operator) Downtimes(further ...Downtime) (union Downtimes) {
	all := slices.Clone(further)
	for _, s := range op.Subtasks {
		all = append(all, s.Downtimes...)
	}
	slices.SortFunc(all, func(a, b Downtime) int { return cmp.Compare(a.From, b.From) })
	for _, down := range all {
		if last := len(union) - 1; last >= 0 && down.From <= union[last].To {
			union[last].To = max(union[last].To, down.To)
		} else {
			union = append(union, down)
		}
	}
	// Joining the oldest downtimes can only keep a value longer.
	if excess := len(union) - maxDowntimes; excess > 0 {
		union[excess].From = union[0].From
		union = union[excess:]
	}
	return union
}

// HasTTL reports whether a keyed state of the operator has a time to live on the wall clock.
func (op *Operator) HasTTL() bool {
	return slices.ContainsFunc(op.States, func(s State) bool { return s.TTL && !s.EventTime })
}

// ReadUntil returns the lowest Unkeyed.ReadUntil, or nil if no subtask has one.
func (op *Operator) ReadUntil() (lowest *int64) {
	for _, s := range op.Subtasks {
		if s.ReadUntil != nil && (lowest == nil || *s.ReadUntil < *lowest) {
			lowest = s.ReadUntil
		}
	}
	return lowest
}
