package frontier

import (
	"sync/atomic"
	"time"
)

// AnnounceInterval returns the least time between two announcements. Each makes every subtask send a watermark to all its
// consumers, and if the subtasks take turns, every report can advance the source. That cost is quadratic in the
// parallelism, so the interval grows from 17 subtasks on.
func (f *Frontier) AnnounceInterval() time.Duration {
	return max(50*time.Millisecond, time.Duration(len(f.members))*3*time.Millisecond)
}

// release is the part of the result of Frontier.Released that subtasks pass on.
type release struct {
	watermark int64
	idle      bool
}

// announcer tells subtasks that another subtask or the enumerator has changed the release. They would otherwise notice
// that only at their next watermark interval, which would delay results and keep more windows open.
type announcer struct {
	// watermark is the last watermark that was announced.
	watermark atomic.Int64
	at        time.Time
	// isScheduled is true while a timer waits for the end of AnnounceInterval.
	isScheduled bool
}

// Announced returns a recent watermark of Released, without taking a lock.
func (f *Frontier) Announced() int64 { return f.announcer.watermark.Load() }

func (f *Frontier) release() release {
	watermark, _, idle := f.releasedLocked()
	return release{watermark, idle}
}

// announce wakes the subtasks that do not know the current release, at once or after AnnounceInterval.
func (f *Frontier) announce() {
	a := &f.announcer
	if !f.wanted || a.isScheduled {
		return
	}
	current := f.release()
	wait := time.Until(a.at.Add(f.AnnounceInterval()))
	for i := range f.members {
		m := &f.members[i]
		if m.left || m.wake == nil || m.known == current {
			continue
		}
		if wait > 0 {
			a.isScheduled = true
			time.AfterFunc(wait, f.announceScheduled)
			return
		}
		a.at = time.Now()
		a.watermark.Store(current.watermark)
		m.known = current
		m.wake()
	}
}

func (f *Frontier) announceScheduled() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.announcer.isScheduled = false
	f.announce()
}
