package remote

import "github.com/weirstream/weir/internal/engine/recovery"

// begin is the content of frame.Begin.
type begin struct {
	jobID string
	// recorded is the last attempt that the host remembers, or 0. It forgets when it fails over.
	recorded int64
	restored pointer
	// parallelism has an entry for each vertex.
	parallelism []int
}

// pointer is what a checkpoint or savepoint of the cluster stores. The zero value stands for none.
type pointer struct {
	jobID   string
	attempt int64
	// savepoint is the path of Weir's savepoint, or "" for a checkpoint.
	savepoint string
}

// after returns the newest attempt that this job is known to have made, or 0 if this start is the
// user's. A restart must neither start from scratch nor take the job back from another owner.
func (b begin) after() int64 {
	if p := b.restored; p.jobID == b.jobID && p.savepoint == "" {
		return max(b.recorded, p.attempt)
	}
	return b.recorded
}

// request combines the user's request with what the cluster knows about the job. expected is as in
// recovery.StartOptions.
func (b begin) request(r Restore) (_ Restore, expected recovery.Claimant) {
	switch {
	case b.after() > 0:
		// The ledger has recorded the request. --fresh would apply again to a job that has just finished.
		r.Path, r.Rewind, r.Fresh = "", false, false
	case b.restored.savepoint != "":
		r.Path, r.Fresh = b.restored.savepoint, false
	case r.Path == "" && !r.Fresh:
		expected = recovery.Claimant{Attempt: b.restored.attempt, Process: b.restored.jobID}
	}
	return r, expected
}
