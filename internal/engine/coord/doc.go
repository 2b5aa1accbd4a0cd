// Package coord takes the snapshots of a job while an attempt runs.
//
// All decisions of the [Coordinator] are made by [Core] (core*.go), a state machine without a
// clock or I/O that turns each [Event] into a list of [Action] values. The driver
// performs the actions on the goroutine of [Coordinator.Run]. It hands storage
// requests and commits to serial queues and feeds their results back as events.
//
// A [recovery.Attempt] is the input of the coordinator. From it the coordinator takes the attempt's
// identity, the first snapshot id, the earlier checkpoints that retention may delete, and the
// reference counts of shared files. Through it the coordinator checks for a newer claim and appends
// the stopping and stopped records to the ledger.
//
// # Order of calls
//
// For each attempt, a host does the following:
//
//  1. It calls [recovery.Start] and [recovery.Attempt.ResolveSinks].
//  2. It calls [New], starts the tasks from the restored snapshot, and calls
//     [Coordinator.Run]. A task calls [Coordinator.Opening] until its operators are open.
//     For each barrier, a task calls [Coordinator.Prepared] for its
//     sinks and then [Coordinator.Ack] or [Coordinator.Decline].
//  3. If the attempt fails, it calls [Coordinator.DiscardUnfinished]. [recovery.Fatal] and a
//     [Restarter] decide whether another attempt follows.
//
// # The steps of a checkpoint
//
// Each step waits for the one before it, so that recovery can continue after a crash anywhere:
//
//  1. The tasks store their parts, and the sinks pre-commit. Without _metadata these files are no snapshot, so
//     recovery restores the previous checkpoint and aborts the transactions.
//  2. The driver writes _metadata, which lists the committables. Recovery may now restore the checkpoint, and then
//     makes the commits itself.
//  3. The driver reads the ledger (driver.store). A newer attempt claims the job before it lists the checkpoints, so
//     either it sees this checkpoint, or this attempt sees the claim and ends. Only now is the checkpoint complete.
//     An earlier commit could publish output that the newer attempt produces again.
//  4. The sinks commit, and older checkpoints are deleted (Core.complete). Recovery repeats the commits.
//  5. A later checkpoint that no longer lists the committables completes. Only then may the sinks reuse the
//     names of those transactions, because until then recovery would commit them again.
//
// A savepoint ends at step 3 and waits for the commits of the next checkpoint. The last snapshot of a job has further
// steps; see the type stopping.
//
// # Invariants
//
//   - Only a completed checkpoint causes commits, or the deletion of older checkpoints (core_complete.go).
//   - Every snapshot lists all committables up to its barrier whose commit has not
//     returned, so recovery can commit them again.
//   - A shared file is deleted only when no snapshot refers to it and no checkpoint in
//     progress can come to refer to it.
//
// The explore_*_test.go files model-check the coordinator together with recovery.
package coord
