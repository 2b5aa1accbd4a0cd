// Package writeahead builds exactly-once sinks for systems that can store records and a number in
// one atomic step, such as a database with ordinary transactions.
//
// The sink does not write to the destination as records arrive. Each subtask appends its records
// to a log in the job's checkpoint storage, and a checkpoint lists the part of the log before its
// barrier. When the checkpoint is complete, one [Publisher] per sink receives those records
// together with a [Marker], which says how far the log is published. After a failure, the sink
// reads the marker and publishes the remainder. No transaction of the destination stays open across
// a checkpoint, so an outage of any length loses nothing.
//
// To write such a sink, implement [Publisher] and pass it to [New]. For a destination that has no
// transactions but ignores repeated requests, use [Idempotent].
//
// # Guarantees
//
//   - Each record is published once, across crashes, changes of parallelism, paused processes and
//     savepoints. A savepoint is finished only when its records are published, so it does not
//     contain the log.
//   - Checkpoints are published in order. Within a checkpoint, the records of one subtask keep
//     their order. A checkpoint is one [Batch], unless [MaxBatchBytes] divides it.
//   - Memory does not depend on the amount of output: a writer holds at most three segments of
//     4 MiB and their compressed copies, and the committer two, or 8 MiB of smaller segments. A segment is larger only if a
//     single record is.
//   - If publishing falls behind, the writers block; see [MaxBacklog].
//
// # Errors
//
// A failed call of the Publisher is repeated with backoff until it succeeds, and the job reports
// the failures in its log and status. An error that matches [connector.ErrFatal] ends the job
// instead. The records stay in the log, and the next start publishes them.
//
// The job also ends if the marker is not where the job has left it. A marker that has gone
// backwards means that the destination has lost published records, as after an asynchronous
// failover; [Retain] lets the sink publish them again. A marker that is ahead means that a copy of the
// job has published, or that the job's directory is outdated, which refuses the start. The sink reads the marker at the start
// of an attempt and after an error, and with [Retain] also about once a minute.
//
// docs/internals/format/write-ahead.md specifies what the sink stores.
package writeahead
