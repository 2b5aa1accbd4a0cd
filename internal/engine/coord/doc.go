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
// # Invariants
//
//   - A checkpoint is complete only when its _metadata is durable and the ledger, read
//     afterwards, has no newer claim. So either a newer attempt sees the checkpoint, or
//     the older attempt learns that it is fenced.
//   - Only a completed checkpoint causes commits, or the deletion of older checkpoints (core_complete.go).
//   - Every snapshot lists all committables up to its barrier whose commit has not
//     returned, so recovery can commit them again.
//   - A shared file is deleted only when no snapshot refers to it and no checkpoint in
//     progress can come to refer to it.
//
// The explore_*_test.go files model-check the coordinator together with recovery.
package coord
