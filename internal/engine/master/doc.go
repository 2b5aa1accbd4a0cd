// Package master is the central part of one attempt, for any host. It recovers the job
// from the ledger, validates the job against the restored snapshot, owns the sinks'
// committers and the sources' enumerators, and connects them to the checkpoint
// coordinator. It reaches subtasks only through a [Link]. Building and running subtasks,
// and deciding on restarts, is left to the host.
//
// # Order of calls
//
//  1. [New], then [Master.Recover].
//  2. The host builds the subtasks of [Master.Plan] from [Master.Restored] (see package
//     worker) and passes their links to [Master.Connect].
//  3. The host starts the subtasks, calls [Master.StartEnumerators], and runs
//     [Master.Coordinator]. It passes the subtasks' reports to the coordinator and to
//     [Master.ToEnumerator].
//  4. To restart some subtasks within the attempt, the host rebuilds them from
//     [Master.RestoredAt] and calls [Master.Replace].
//  5. When everything has ended, [Master.Explain] completes the error, and [Master.Close]
//     closes the committers.
//
// [Plan], [CheckRestore] and [Links.SendBarrier] work without a Master and without a ledger.
//
// # Invariants
//
//   - The job is validated against a snapshot before the ledger records that snapshot as
//     restored, and open transactions are resolved before any subtask is built.
//   - All callbacks of an enumerator run on one goroutine.
//   - Every split is in exactly one part of a snapshot: the enumerator's or a reader's. An
//     enumerator's events are held back from its snapshot until the barrier has been sent,
//     and barriers, drains and replacements pass a gate one at a time (gate.go).
//   - Every barrier that is sent carries the directory of its snapshot.
//   - A panic in an enumerator or a committer becomes an error.
package master
