package frontier

import (
	"context"
	"time"
)

// Wait is why a subtask has no splits. An enumerator attaches it to an event with [SendWaiting].
//
// A subtask without splits does not hold back the other subtasks. If none has a split, a source with Idle is idle at
// once, unless a subtask waits. The same holds for a source without watermarks, whose status an assigner inherits.
type Wait uint8

const (
	// NotWaiting is the status of a subtask that has splits, or that is idle.
	NotWaiting Wait = iota
	// ForInput lasts until the next split, or for the idle timeout. Each further such event confirms that there is no
	// input.
	ForInput
	// ForSwitch lasts until the other subtasks have finished a source of a hybrid source.
	ForSwitch
	// ForAssignment lasts from that switch until the first assignment of the next source. The subtask does not follow.
	ForAssignment
)

// SendWaiting calls send, whose events make their subtasks wait. ctx is that of an enumerator.
func SendWaiting(ctx context.Context, w Wait, send func() error) error {
	if f := FromContext(ctx); f != nil {
		f.setWait(w)
		defer f.setWait(NotWaiting)
	}
	return send()
}

func (f *Frontier) setWait(w Wait) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wait = w
	f.followed = true
}

// SendingWait returns the argument of the current call of SendWaiting, or NotWaiting.
func (f *Frontier) SendingWait() Wait {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.wait
}

// Followed reports whether a subtask has been told to wait. Its watermark then depends on the reports of the others.
func (f *Frontier) Followed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.followed
}

// assignerSettles is the time in which waiting subtasks become idle, which takes a second, and the assigner of the last
// reader emits its watermark.
const assignerSettles = 2 * time.Second

// SwitchDelay returns how long a hybrid source waits before its switch. An assigner does not know Progress.Floor, so
// its subtasks without records would afterwards keep the windows of the previous source open.
func SwitchDelay(ctx context.Context) time.Duration {
	f := FromContext(ctx)
	if f == nil {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.feedsAssigner && len(f.members) > 1 {
		return assignerSettles
	}
	return 0
}

// Progress is what a waiting subtask needs to know about the others.
type Progress struct {
	// Reached is the highest value that the minimum over all splits has had.
	Reached int64
	// Floor is the highest Report.Floor.
	Floor int64
	// Assigned is true if some subtask does not wait. Quiet is true if no subtask is reading, or about to read.
	Assigned, Quiet bool
	// HasSplits is true if some subtask has a split.
	HasSplits bool `json:",omitzero"`
	// Relieved is true if another subtask is reading, or was the last one to read.
	Relieved bool
	// Folder is zero unless the source watches a folder.
	Folder Folder `json:",omitzero"`
	// Started is true once the enumerator has started. No event time is released before that.
	Started bool
	// Discovered is a time of the wall clock in milliseconds. All splits with records from before it are among the first
	// Sent events of their subtasks. It is 0 if no such time is known, and math.MaxInt64 if the source does not discover.
	Discovered, Sent int64 `json:",omitzero"`
}

// Progress returns the progress of the source, as a subtask sees it.
func (f *Frontier) Progress(subtask int) Progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.progressLocked()
	p.Relieved = f.lastReader != subtask
	p.Sent = f.members[subtask].sent
	return p
}

func (f *Frontier) progressLocked() Progress {
	p := Progress{Reached: f.reached, Floor: none, Folder: f.folder, Started: f.started, Quiet: !f.idleSince.IsZero() && !f.inFlight()}
	if f.feedsAssigner {
		p.Discovered = f.discovered()
	}
	for _, m := range f.members {
		p.Floor = max(p.Floor, m.Floor)
		p.HasSplits = p.HasSplits || m.HasSplits && !m.left
		p.Assigned = p.Assigned || m.left || m.Wait == NotWaiting
	}
	return p
}
