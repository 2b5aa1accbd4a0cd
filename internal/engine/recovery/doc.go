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
// # How an attempt chooses its snapshot
//
// The largest id alone does not decide. A paused attempt can store a checkpoint after a newer attempt has aborted its
// transactions, and -s can go back past newer checkpoints. The ledger decides instead. The running attempt is the
// newest attempt with a restored record. A snapshot is live if the running attempt wrote it or descends from it, and
// is superseded otherwise (history.isLive).
//
// Without flags, recovery takes the largest id among the live checkpoints in the job's directory, the snapshot that
// the running attempt restored, and the snapshot with which it stopped (view.candidates). A checkpoint with
// unreadable metadata counts too, because it may be live. Without a candidate, the job begins with empty state. A job
// that has finished does not run again. If the chosen snapshot is corrupt, a job with exactly-once sinks is refused,
// because an older snapshot would repeat committed output. Any other job falls back to the next candidate, unless that
// loses acknowledged input (starter.resume).
//
// -s and --fresh replace that choice, once (starter.choose). They are refused if they could lose the uncommitted
// output that a snapshot lists. With exactly-once sinks, -s also needs --rewind to go back past a live snapshot.
//
// # Why a crash during recovery is harmless
//
//  1. The claim fences earlier attempts, so they complete no checkpoint that the scan after it misses. It does not
//     change which snapshots are live.
//  2. The restored record fixes the choice. Until it exists, this attempt commits and aborts nothing, so the next
//     one is free to choose another snapshot.
//  3. The sinks commit what the snapshot lists. The next attempt resumes from the same snapshot and repeats these
//     commits, which are idempotent.
//  4. The sinks abort all other transactions of earlier attempts. No live snapshot needs them, and their input is
//     read again.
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
//   - Without flags, recovery resumes only from a live snapshot.
//   - Recovery commits nothing before its restored record is in the ledger.
//   - A request (-s, --rewind, --fresh) is applied once. A supervisor may repeat it, but after a start
//     without it, the same request is refused. Only --fresh applies again, once the job has ended.
//
// The explorer in the tests of package coord model-checks both packages together. It disables one of
// the [Rules] at a time to show that each is needed.
package recovery
