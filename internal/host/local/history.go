package local

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// historySize is how many ended snapshots a job remembers.
const historySize = 100

// SnapshotState is the state of a checkpoint or savepoint.
type SnapshotState string

// The states of a snapshot.
const (
	SnapshotInProgress SnapshotState = "in progress"
	SnapshotCompleted  SnapshotState = "completed"
	SnapshotFailed     SnapshotState = "failed"
)

// SnapshotStatus describes a checkpoint or a savepoint of this process.
type SnapshotStatus struct {
	ID    int64
	State SnapshotState
	// Savepoint is false for a checkpoint. Native is true if the native format was requested.
	Savepoint, Native bool
	// Path is the snapshot's directory.
	Path string
	// Triggered is when the snapshot began. Ended is when it completed or failed, and is zero while
	// it is in progress.
	Triggered, Ended time.Time
	// Bytes is the size of the files that the subtasks wrote. FullBytes also includes the files of
	// earlier checkpoints that an incremental checkpoint needs.
	Bytes, FullBytes int64
	// Subtasks is the number of subtasks that take part, and Acknowledged the number that have
	// stored their part.
	Subtasks, Acknowledged int
	// Failure is the error message of a failed snapshot.
	Failure string
}

// RestoredStatus describes a snapshot that an attempt restored. Time is when the attempt began to
// run.
type RestoredStatus struct {
	ID        int64
	Savepoint bool
	Path      string
	Time      time.Time
}

// History lists the snapshots that a job has taken and restored in this process.
type History struct {
	// Restored is the number of attempts that restored a snapshot. LastRestored is the most
	// recently restored snapshot, or nil.
	Restored     int
	LastRestored *RestoredStatus
	// Completed and Failed count the snapshots that have ended.
	Completed, Failed int64
	// Snapshots are the snapshots in progress and the last 100 that have ended, newest first.
	Snapshots []SnapshotStatus
}

// History returns the job's snapshot history. It may be called from any goroutine at any time.
func (j *Job) History() History {
	j.mu.Lock()
	a := j.current
	j.mu.Unlock()
	var pending []coord.Notice
	if a != nil {
		pending = a.coordinator.Status().Pending
	}
	h := j.m.history()
	for _, n := range pending {
		s := snapshotStatus(n)
		s.State, s.Ended = SnapshotInProgress, time.Time{}
		// The snapshot may have ended since the coordinator's status was read.
		if !slices.ContainsFunc(h.Snapshots, func(o SnapshotStatus) bool { return o.ID == s.ID && o.Triggered.Equal(s.Triggered) }) {
			h.Snapshots = append(h.Snapshots, s)
		}
	}
	slices.SortStableFunc(h.Snapshots, func(a, b SnapshotStatus) int { return int(b.ID - a.ID) })
	return h
}

func snapshotStatus(n coord.Notice) SnapshotStatus {
	s := SnapshotStatus{
		ID: n.ID, State: SnapshotCompleted, Savepoint: n.Kind == snapshot.Savepoint, Native: n.Native, Path: n.Path,
		Triggered: time.UnixMilli(n.Triggered), Bytes: n.Bytes, FullBytes: n.FullBytes, Subtasks: n.Tasks, Acknowledged: n.Acked,
	}
	s.Ended = s.Triggered.Add(n.Duration)
	if n.Err != nil {
		s.State, s.Failure = SnapshotFailed, redact.Message(n.Err.Error())
	}
	return s
}

func (m *metrics) history() History {
	m.mu.Lock()
	defer m.mu.Unlock()
	return History{
		Restored: m.restored, LastRestored: m.lastRestored, Completed: m.completed, Failed: m.failed,
		Snapshots: slices.Clone(m.ended),
	}
}

// remember adds a snapshot that has ended to the history. The caller holds m.mu.
func (m *metrics) remember(n coord.Notice) {
	if len(m.ended) == historySize {
		m.ended = slices.Delete(m.ended, 0, 1)
	}
	m.ended = append(m.ended, snapshotStatus(n))
}

// recordRestore records the snapshot that an attempt restored, if there is one.
func (m *metrics) recordRestore(a *recovery.Attempt) {
	if a.Restored == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.restored++
	m.lastRestored = &RestoredStatus{
		ID: a.Restored.ID, Savepoint: a.Restored.Kind == snapshot.Savepoint,
		Path: observe.RestoredPath(a), Time: time.Now(),
	}
}
