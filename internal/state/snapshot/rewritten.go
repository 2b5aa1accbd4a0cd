package snapshot

import "time"

// This file divides the time within which removed data must leave the files of a job; see docs/internals/state.md.

// Rewritten has the time of the last rewrite of a range of key groups or, before the first, of the start of the schedule.
type Rewritten struct {
	First int `json:"first"`
	Last  int `json:"last"`
	// Time is in milliseconds since the epoch.
	Time int64 `json:"time"`
}

// RewritePeriod returns the longest time between two rewrites of a key group, given checkpoint.Options.EraseWithin. A
// value can outlast one period, because a compaction may copy it to a file of which a part was just rewritten.
func RewritePeriod(eraseWithin time.Duration) time.Duration { return eraseWithin / 4 }

// RetainedAge returns the age from which a checkpoint is deleted once a later one completes.
func RetainedAge(eraseWithin time.Duration) time.Duration {
	return eraseWithin - 2*RewritePeriod(eraseWithin)
}
