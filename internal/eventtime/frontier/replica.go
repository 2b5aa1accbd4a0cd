package frontier

import (
	"sync"
	"time"
)

// Shared is the part of a [Frontier] that the subtasks of the source use.
type Shared interface {
	Join(subtask int, wanted bool, wake func())
	Leave(subtask int)
	Report(subtask int, r Report)
	Announced() int64
	Released(subtask int) (watermark int64, limited, idle bool)
	QuietAt(d time.Duration) time.Time
	Progress(subtask int) Progress
}

// View is what one subtask can learn from a Frontier at one moment.
type View struct {
	Released      int64
	Limited, Idle bool
	// QuietAt is the beginning of the last finished discovery in ms since the epoch, and QuietFor is
	// how long all subtasks had been idle by then. QuietAt is 0 unless they still are.
	QuietAt  int64
	QuietFor time.Duration
	// Seq is the Seq of the subtask's last report.
	Seq int64
	// Followed is the result of Frontier.Followed.
	Followed bool     `json:",omitzero"`
	Progress Progress `json:",omitzero"`
}

// Views returns the view of each subtask.
func (f *Frontier) Views() []View {
	f.mu.Lock()
	defer f.mu.Unlock()
	var v View
	v.Released, v.Limited, v.Idle = f.releasedLocked()
	if !f.idleSince.IsZero() && !f.discoveredAt.IsZero() && !f.inFlight() {
		v.QuietAt, v.QuietFor = f.discoveredAt.UnixMilli(), f.discoveredAt.Sub(f.idleSince)
	}
	v.Followed = f.followed
	v.Progress = f.progressLocked()
	views := make([]View, len(f.members))
	for i, m := range f.members {
		v.Seq = m.Seq
		v.Progress.Relieved = f.lastReader != i
		v.Progress.Sent = m.sent
		views[i] = v
	}
	return views
}

// Change is a call of a subtask that a Replica forwards. Exactly one of Join, Report and Leave is set.
type Change struct {
	Join, Wanted bool
	Report       *Report
	Leave        bool
}

// Apply performs the call that the Replica of a subtask has forwarded.
func (f *Frontier) Apply(subtask int, c Change) {
	switch {
	case c.Join:
		f.Join(subtask, c.Wanted, nil)
	case c.Report != nil:
		f.Report(subtask, *c.Report)
	case c.Leave:
		f.Leave(subtask)
	}
}

// Replica stands in for a Frontier in another process, for one subtask. It is safe for concurrent use.
//
// Delays in either direction only hold event time back: an old view has a lower Released, and an old
// report has a lower Lowest or a lower Seq. A report for which that is not true is forwarded at once.
type Replica struct {
	forward func(Change)

	mu     sync.Mutex
	view   View
	wanted bool
	// wake is the argument of Join.
	wake func()
	// own is the subtask's last report, and sent is the last report that was forwarded.
	own, sent Report
	// waitingSince is the Seq of the first report with the current Wait.
	waitingSince int64
}

// NewReplica returns a replica. forward must not block, and must deliver the changes in order.
func NewReplica(forward func(Change)) *Replica {
	first := Report{Lowest: none, Floor: none}
	view := View{Released: none, Progress: Progress{Reached: none, Floor: none}}
	return &Replica{forward: forward, view: view, own: first, sent: first}
}

// Join implements Shared.
func (r *Replica) Join(_ int, wanted bool, wake func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted, r.wake = wanted, wake
	r.forward(Change{Join: true, Wanted: wanted})
}

// Leave implements Shared.
func (r *Replica) Leave(int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flushLocked()
	r.forward(Change{Leave: true})
}

// Report implements Shared.
func (r *Replica) Report(_ int, report Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if report.Wait != r.own.Wait {
		r.waitingSince = report.Seq
	}
	r.own = report
	if r.wanted && (report.Idle != r.sent.Idle || report.Seq != r.sent.Seq || report.Lowest < r.sent.Lowest) {
		r.flushLocked()
	}
}

// Flush forwards the last report if it has not been forwarded and other subtasks depend on it. Call it periodically.
func (r *Replica) Flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.wanted {
		r.flushLocked()
	}
}

func (r *Replica) flushLocked() {
	if r.own != r.sent {
		r.sent = r.own
		r.forward(Change{Report: new(r.own)})
	}
}

// Update installs a newer view.
func (r *Replica) Update(v View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isNew := v.Released != r.view.Released || v.Idle != r.view.Idle || v.Progress.Discovered != r.view.Progress.Discovered
	if isNew && r.wake != nil {
		r.wake() // The subtask takes the lock before it reads the view.
	}
	r.view = v
	r.wanted = r.wanted || v.Followed
}

// Announced implements Shared.
func (r *Replica) Announced() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view.Released
}

// Released implements Shared.
func (r *Replica) Released(int) (watermark int64, limited, idle bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view.Released, r.view.Limited, r.view.Idle && r.stillIdle()
}

// QuietAt implements Shared.
func (r *Replica) QuietAt(d time.Duration) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.view.QuietAt == 0 || r.view.QuietFor < d || !r.stillIdle() {
		return time.Time{}
	}
	return time.UnixMilli(r.view.QuietAt)
}

// Progress implements Shared.
func (r *Replica) Progress(int) Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.view.Progress
	p.Quiet = p.Quiet && r.stillIdle() // The subtask must not fall idle because of an old view.
	p.Relieved = p.Relieved && r.view.Seq >= r.waitingSince
	return p
}

// stillIdle reports whether the subtask is idle and has received no event since the view was taken.
func (r *Replica) stillIdle() bool { return r.own.Idle && r.own.Seq == r.view.Seq }
