//go:build long

package local

// SnapshotsInProgress returns the number of snapshots that have been triggered and have not ended.
func (j *Job) SnapshotsInProgress() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.current == nil {
		return 0
	}
	return j.current.coordinator.Status().InProgress
}
