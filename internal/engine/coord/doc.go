// Package coord takes the snapshots of a job and decides which snapshot an
// attempt restores. An attempt is one run of a job between restarts.
//
// The package has two subjects, which the names of its files keep apart.
//
// # Ledger and recovery
//
// The ledger (ledger*.go) is an append-only log of numbered records in the job's
// directory; docs/internals/format/ledger.md specifies it. It records each attempt, the
// snapshot that the attempt restored, and how the attempt ended. Records are
// written with put-if-absent, so concurrent processes agree on their order.
//
// Recovery (recovery*.go) runs before every attempt, whether that is the first run,
// a restart in the same process or a new process. [Start] appends a claim, which
// fences all earlier attempts, chooses and verifies a snapshot, and appends a
// restored record. If continuing could lose or duplicate exactly-once output, it
// returns [ErrRefused] with the user's choices. [Inspect] and [Dispose]
// (inspect*.go) run the same decision without writing to the ledger.
//
// # Coordinator
//
// The [Coordinator] (coordinator*.go) takes snapshots while an attempt runs. All
// decisions are made by [Core] (coordinator_core*.go), a state machine without a
// clock or I/O that turns each [Event] into a list of [Action] values. The driver
// performs the actions on the goroutine of [Coordinator.Run]. It hands storage
// requests and commits to serial queues and feeds their results back as events.
//
// # Order of calls
//
// For each attempt, a host does the following:
//
//  1. It calls [Start], which calls [StartOptions.Prepare] before it records its choice.
//  2. It calls [Attempt.ResolveSinks], which commits the restored committables and
//     then aborts the other open transactions of earlier attempts.
//  3. It calls [New], starts the tasks from [Attempt.Restored], and calls
//     [Coordinator.Run]. For each barrier, a task calls [Coordinator.Prepared] for its
//     sinks and then [Coordinator.Ack] or [Coordinator.Decline].
//  4. If the attempt fails, it calls [Coordinator.DiscardUnfinished] and
//     [Attempt.WrapIfFenced]. [Fatal] and a [Restarter] decide whether another attempt
//     follows.
//
// # Invariants
//
//   - A checkpoint is complete only when its _metadata is durable and the ledger, read
//     afterwards, has no newer claim. So either a newer attempt sees the checkpoint, or
//     the older attempt learns that it is fenced.
//   - Only a completed checkpoint causes commits, or the deletion of older checkpoints.
//   - Every snapshot lists all committables up to its barrier whose commit has not
//     returned, so recovery can commit them again.
//   - Without flags, recovery resumes only from a live snapshot: a snapshot that the
//     newest attempt with a restored record wrote or descends from. All other snapshots
//     are superseded, whatever their ids.
//   - Recovery commits nothing before its restored record is in the ledger.
//   - A request (-s, --rewind, --fresh) is applied once, so a supervisor may repeat it.
//   - A shared file is deleted only when no snapshot refers to it and no checkpoint in
//     progress can come to refer to it.
//
// # The seam between the two
//
// [Attempt] is the result of recovery and the input of the coordinator. From it the
// coordinator takes the attempt's identity, the first snapshot id, the earlier
// checkpoints that retention may delete, and the reference counts of shared files
// (refcount.go). Through it the coordinator checks for a newer claim and appends the
// stopping and stopped records. To sweep abandoned files, the coordinator also lists
// the job's directory and reads the ledger itself. Recovery never calls the
// Coordinator or the Core; it borrows only the type target and the function
// deleteListed.
//
// The files without one of these prefixes hold what both subjects or the host use:
// commit markers, reference counts, error classes, snapshot paths, the restart
// strategies, and the switches with which tests disable safety rules. The
// explore_*_test.go files model-check both subjects together.
package coord
