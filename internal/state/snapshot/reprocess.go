package snapshot

import "math"

// Reprocess holds the times of --start-at and --publish-from in milliseconds since the epoch. A time
// is nil if it is not set.
type Reprocess struct {
	StartAt *int64 `json:"start_at,omitempty"`
	// Sources are the ids of the sources to which StartAt applies.
	Sources     []string `json:"sources,omitempty"`
	PublishFrom *int64   `json:"publish_from,omitempty"`
	// Derived is true if PublishFrom is the default for StartAt.
	Derived bool `json:"derived,omitempty"`
}

// Or returns r with the times of other in place of the times that are not set.
func (r Reprocess) Or(other Reprocess) Reprocess {
	if r.StartAt == nil {
		r.StartAt, r.Sources = other.StartAt, other.Sources
	}
	if r.PublishFrom == nil {
		r.PublishFrom, r.Derived = other.PublishFrom, other.Derived
	}
	return r
}

// Published describes the event times of the results that a subtask of a sink has written, in this
// and all earlier attempts. Times are milliseconds since the epoch, or math.MinInt64 for none.
type Published struct {
	// Newest is the highest event time of a result.
	Newest int64 `json:"newest"`
	// Watermark is the highest watermark that has reached the subtask.
	Watermark int64 `json:"watermark"`
	// Lag is the largest distance in milliseconds by which a result was late. A result at the
	// watermark is 1 ms late.
	Lag int64 `json:"lag,omitempty"`
	// Untimed is true if a result had no timestamp or followed the final watermark.
	Untimed bool `json:"untimed,omitempty"`
	// Idle is true if the subtask's input was idle at the barrier.
	Idle bool `json:"idle,omitempty"`
}

// Published combines the subtasks of a sink, and has their lowest watermark. ok is false if the
// snapshot lacks the data, as the snapshots of earlier releases do.
func (op *Operator) Published() (all Published, ok bool) {
	all = Published{Newest: math.MinInt64, Watermark: math.MaxInt64}
	for _, s := range op.Subtasks {
		if p := s.Published; p != nil {
			all.Newest, all.Watermark = max(all.Newest, p.Newest), min(all.Watermark, p.Watermark)
			all.Lag = max(all.Lag, p.Lag)
			all.Untimed = all.Untimed || p.Untimed
			ok = true
		}
	}
	return all, ok
}
