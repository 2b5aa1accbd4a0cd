package standby

import (
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/engine/localcopy"
)

// Standbys poll once a second, so they notice a free job up to 1 s apart. The delays are 1.5 s apart, which keeps
// the order: first the warm standbys, then those that must download the state, and last those that would fail.
const (
	behindDelay  = 1500 * time.Millisecond
	refusedDelay = 3 * time.Second
)

// Turn lets other standbys take over first while this one is unfit. It is not safe for concurrent use.
type Turn struct {
	// Check is nil until the process has found a leader. A process that starts alone thus never waits.
	Check *Check
	// Copy is nil without a local copy.
	Copy   *localcopy.Copy
	Logger *slog.Logger

	// freeSince is when the job was first seen without a leader, or zero.
	freeSince time.Time
	// announced is true if the wait since freeSince has been logged.
	announced bool
}

// Free notes that the job has no leader, and returns how much longer this process should leave it to others. The
// wait ends early if the copy catches up.
func (t *Turn) Free() time.Duration {
	if t.freeSince.IsZero() {
		t.freeSince = time.Now()
	}
	delay, reason := t.delay()
	left := max(delay-time.Since(t.freeSince), 0)
	if left > 0 && !t.announced {
		t.announced = true
		t.Logger.Info("the job has no leader; other standbys may take over first", "delay", delay, "reason", reason)
	}
	return left
}

// Held notes that the job has a leader.
func (t *Turn) Held() {
	t.freeSince = time.Time{}
	t.announced = false
}

// Yields reports whether this process would let others go first.
func (t *Turn) Yields() bool {
	delay, _ := t.delay()
	return delay > 0
}

func (t *Turn) delay() (d time.Duration, reason string) {
	switch {
	case t.Check == nil:
	case t.Check.Verdict().Refused:
		return refusedDelay, "this standby has refused the checkpoint"
	case t.Copy != nil && t.Copy.Lag().Behind():
		return behindDelay, "the local copy is behind"
	}
	return 0, ""
}
