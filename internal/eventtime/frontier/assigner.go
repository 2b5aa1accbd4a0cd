package frontier

import "time"

// An operator that assigns event time also waits for the discoveries of its sources. Its subtasks have no common
// watermark, so each limits its own to the value that it had when the last finished round began; see Progress.Discovered.

// HandOver is the time in which the status of one subtask is taken to reach later operators. The statuses of two
// subtasks travel on different channels.
const HandOver = time.Second

// discoveries has the rounds as assigners see them.
type discoveries struct {
	// visible and next are the beginnings of finished rounds. next is zero, or becomes visible at the time due.
	visible, next, due time.Time
	// sentAt is when splits were last sent to a subtask.
	sentAt time.Time
}

// last returns the beginning of the last visible round, or the zero time.
func (d *discoveries) last() time.Time {
	if !d.next.IsZero() && !time.Now().Before(d.due) {
		d.visible, d.next = d.next, time.Time{}
	}
	return d.visible
}

// finish takes a finished round. Later operators may still take a subtask with a new split for idle, so such a round
// becomes visible only after HandOver. A running wait is not extended, or a steady flow of files would stop event time.
func (d *discoveries) finish(began time.Time) {
	d.last()
	if d.next.IsZero() {
		d.next, d.due = began, d.sentAt.Add(HandOver)
	}
}

// FeedsAssigner records that the records of the source reach an operator that assigns event time.
func (f *Frontier) FeedsAssigner() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.feedsAssigner = true
}

// finishForAssigners wakes the subtasks, which would otherwise see the round only at their next watermark interval.
func (f *Frontier) finishForAssigners(r Round) {
	if !f.feedsAssigner {
		return
	}
	f.discoveries.finish(r.began)
	for _, m := range f.members {
		if !m.left && m.wake != nil {
			m.wake()
		}
	}
}

// discovered returns Progress.Discovered.
func (f *Frontier) discovered() int64 {
	switch began := f.discoveries.last(); {
	case f.started && !f.discovers:
		return unlimited
	case began.IsZero():
		return 0
	default:
		return began.UnixMilli()
	}
}

// HasViews reports whether subtasks without watermarks need their views.
func (f *Frontier) HasViews() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.followed || f.feedsAssigner
}
