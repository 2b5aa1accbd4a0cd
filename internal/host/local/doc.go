// Package local is the embedded host, which runs a job inside one process. Each subtask of a stage
// has its own goroutine, bounded queues connect the subtasks, and the checkpoint coordinator runs
// beside them. Packages runner and streamtest are built on it.
//
// The package is a host for internal/engine/master, which recovers and coordinates an attempt,
// and internal/engine/worker, which builds, restores and snapshots a subtask. It adds the
// restart loop, failover regions, the lock of the checkpoint directory, the queues,
// status and metrics, and the stop timeout.
//
// # Order of calls
//
// [New] validates the options. [Job.Run] locks the job's directory and then runs one
// attempt after another, until the job finishes, is stopped, or fails permanently. An
// attempt recovers from the ledger, builds its subtasks, runs them, and closes everything
// that it opened. While Run is running, other goroutines may call [Job.Status],
// [Job.Savepoint], [Job.Suspend] and the other methods.
//
// # Invariants
//
//   - A Job runs at most one attempt at a time. The next attempt begins only after the
//     subtasks and enumerators of the previous attempt have ended.
//   - The first start and every restart of the whole job use the same recovery.
//   - A region restarts within its attempt only if it has no sink with a committer.
//   - A panic in user code fails the region or the attempt, never the process.
//   - When Run returns, nothing of the job is running, unless the error wraps
//     [embedded.ErrStopStalled].
package local
