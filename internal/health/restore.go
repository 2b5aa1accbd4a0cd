package health

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
)

// The steps of a restore, in their order.
const (
	ReadingSnapshot = "reading the snapshot"
	LoadingState    = "loading the state"
)

// A step is logged when it has lasted firstRestoreLog, so that a small job logs nothing, and then every
// restoreLogPause.
const (
	firstRestoreLog = 2 * time.Second
	restoreLogPause = 10 * time.Second
)

// Restore is the progress of one step of a restore.
type Restore struct {
	Step string
	// Done and Total count stored bytes.
	Done, Total int64
	// Left is the time that the step still needs at its average rate, or 0 if that is unknown.
	Left time.Duration
	// Idle is the time since the last progress.
	Idle time.Duration
}

// String returns a text like "loading the state, 300.0 MB of 1.2 GB, about 9 s left".
func (r *Restore) String() string {
	text := fmt.Sprintf("%s, %s of %s", r.Step, humanize.Size(r.Done), humanize.Size(r.Total))
	switch {
	case r.Idle >= restoreLogPause:
		return text + ", no progress for " + humanize.Age(r.Idle.Milliseconds())
	case r.Left > 0:
		return text + ", about " + humanize.Age(max(r.Left, time.Second).Milliseconds()) + " left"
	}
	return text
}

// restoreStep is the step in progress. The zero value stands for none.
type restoreStep struct {
	Restore
	// doneBefore is Done at the time began.
	doneBefore              int64
	began, changed, nextLog time.Time
}

// ReportRestore records progress of a step, which need not have raised done. The step lasts until EndRestore.
func ReportRestore(ctx context.Context, step string, done, total int64) {
	updateRestore(ctx, func(r *restoreStep) {
		if r.Step != step {
			*r = restoreStep{doneBefore: done, began: time.Now(), nextLog: time.Now().Add(firstRestoreLog)}
		}
		r.Restore = Restore{Step: step, Done: done, Total: total}
	})
}

// AddRestored adds bytes to those that the current step has done.
func AddRestored(ctx context.Context, bytes int64) {
	updateRestore(ctx, func(r *restoreStep) { r.Done = min(r.Done+bytes, r.Total) })
}

// EndRestore ends the current step, if there is one.
func EndRestore(ctx context.Context) {
	updateRestore(ctx, func(r *restoreStep) { *r = restoreStep{} })
}

func updateRestore(ctx context.Context, change func(*restoreStep)) {
	m := scopeOf(ctx).monitor
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.restore)
	m.restore.changed = time.Now()
}

// Restore returns the progress of the current step, or nil if the job is not restoring.
func (m *Monitor) Restore() *Restore {
	m.mu.Lock()
	r := m.restore
	m.mu.Unlock()
	if r.Step == "" {
		return nil
	}
	r.Idle = time.Since(r.changed)
	if measured := r.Done - r.doneBefore; measured > 0 {
		const longest = float64(1000 * time.Hour) // The first bytes of a terabyte would overflow a duration.
		r.Left = time.Duration(min(float64(time.Since(r.began))*float64(r.Total-r.Done)/float64(measured), longest))
	}
	return &r.Restore
}

func (m *Monitor) checkRestore() {
	m.mu.Lock()
	due := !time.Now().Before(m.restore.nextLog)
	if due {
		m.restore.nextLog = time.Now().Add(restoreLogPause)
	}
	m.mu.Unlock()
	if r := m.Restore(); due && r != nil {
		m.log.Info("the restore is in progress", "progress", r.String(), "bytes_done", r.Done, "bytes_total", r.Total)
	}
}
