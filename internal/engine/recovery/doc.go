// Package recovery keeps the ledger of a job and decides which snapshot an attempt restores. An
// attempt is one run of a job between restarts.
//
// The ledger (ledger*.go) is an append-only log of numbered records in the job's
// directory; docs/internals/format/ledger.md specifies it. It records each attempt, the
// snapshot that the attempt restored, and how the attempt ended. Records are
// written with put-if-absent, so concurrent processes agree on their order.
//
// Recovery runs before every attempt, whether that is the first run, a restart in the same process
// or a new process. [Start] appends a claim, which fences all earlier attempts, chooses and verifies
// a snapshot, and appends a restored record. If continuing could lose or duplicate exactly-once
// output, it returns [ErrRefused] with the user's choices. [Inspect], [Dispose] and [Prune] (inspect*.go)
// make the same decision without writing to the ledger.
//
// # Order of calls
//
// For each attempt, a host does the following:
//
//  1. It calls [Start], which calls [StartOptions.Prepare] before it records its choice. Prepare calls
//     [Attempt.CheckDestinations].
//  2. It calls [Attempt.ResolveSinks], which commits the restored committables and
//     then aborts the other open transactions of earlier attempts.
//  3. It passes the [Attempt] to the coordinator of package coord, which calls [Attempt.StillNewest]
//     for each checkpoint and [Attempt.RecordEnd] when the job stops.
//  4. If the attempt fails, it calls [Attempt.WrapIfFenced]. [Fatal] reports whether a restart is
//     pointless.
//
// # Invariants
//
//   - Without flags, recovery resumes only from a live snapshot: a snapshot that the
//     newest attempt with a restored record wrote or descends from. All other snapshots
//     are superseded, whatever their ids.
//   - Recovery commits nothing before its restored record is in the ledger.
//   - A request (-s, --rewind, --fresh) is applied once. A supervisor may repeat it, but after a start
//     without it, the same request is refused.
//
// The explorer in the tests of package coord model-checks both packages together. It disables one of
// the [Rules] at a time to show that each is needed.
package recovery
