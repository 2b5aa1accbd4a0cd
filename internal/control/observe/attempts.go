package observe

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
)

// A recorder keeps the last maxAttempts attempts, each with its last maxFailures errors.
const (
	maxAttempts = 100
	maxFailures = 10
)

// AttemptBegan records the start of an attempt. The other methods in this file apply to that attempt.
func (r *Recorder) AttemptBegan() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.regionsDown = 0
	r.attempts = appendLimited(r.attempts, rest.Attempt{Started: r.now().UnixMilli(), State: "starting", Failures: []rest.AttemptFailure{}}, maxAttempts)
}

// AttemptRuns records that the subtasks run. restored is the path of their snapshot, or "".
func (r *Recorder) AttemptRuns(number int64, restored string) {
	r.changeAttempt(func(a *rest.Attempt) {
		a.Number = number
		a.State = "running"
		a.Restored = restored
		r.runningSince = r.now().UnixMilli()
	})
}

// RestoredPath returns the path of the snapshot that an attempt has restored, or "".
func RestoredPath(a *recovery.Attempt) string {
	if a.Restored == nil {
		return ""
	}
	return a.RestoredBlobs.String() + "/" + a.RestoredDir
}

// RegionFailed records an error that restarts only a region.
func (r *Recorder) RegionFailed(err error) {
	r.changeAttempt(func(a *rest.Attempt) {
		r.addFailure(a, err, true)
		r.regionsDown++
	})
}

// RegionRestarted records that a region that has failed runs again.
func (r *Recorder) RegionRestarted() {
	r.changeAttempt(func(*rest.Attempt) { r.regionsDown-- })
}

// AttemptEnded records the end of the attempt. err is nil unless the attempt has failed.
func (r *Recorder) AttemptEnded(number int64, err error) {
	r.changeAttempt(func(a *rest.Attempt) {
		a.Number = number
		a.State = "ended"
		a.Ended = new(r.now().UnixMilli())
		if err != nil {
			a.State = "failed"
			r.addFailure(a, err, false)
		}
	})
}

func (r *Recorder) changeAttempt(change func(*rest.Attempt)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.attempts); n > 0 {
		change(&r.attempts[n-1])
	}
}

// addFailure replaces the list of failures, because documents share it.
func (r *Recorder) addFailure(a *rest.Attempt, err error, region bool) {
	newest := []rest.AttemptFailure{{Time: r.now().UnixMilli(), Region: region, Message: redact.Message(err.Error())}}
	if bad, ok := errors.AsType[*stage.RecordError](err); ok {
		newest[0].Record = bad.Content
	}
	a.Failures = slices.Concat(newest, a.Failures[:min(len(a.Failures), maxFailures-1)])
}

// Attempts returns the recent attempts.
func (r *Recorder) Attempts() rest.Attempts {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := append([]rest.Attempt{}, r.attempts...)
	slices.Reverse(list)
	return rest.Attempts{Attempts: list}
}
