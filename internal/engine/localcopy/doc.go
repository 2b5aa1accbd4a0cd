// Package localcopy keeps the data files of a job's newest checkpoint on the local disk, so that a
// restore reads from the storage only what the machine lacks. docs/internals/format/local-copy.md
// describes the files.
//
// # Invariants
//
//   - The copy is a cache. No failure of the local disk reaches a caller: reads then go to the
//     storage, and uploads continue without a copy. Failures are logged, but are not problems of the
//     job, because those fail its readiness probe.
//   - Only data files are copied. The ledger, the lease, _metadata and all listings come from the
//     storage, which alone decides whether a checkpoint exists.
//   - A file is identified by its lineage, name, size and checksum. Each read verifies the bytes that
//     it returns, so nothing needs to be synced.
//   - Each process writes only to its own locked folder. It takes files from the folders of the job's
//     other processes by hard links, and deletes such a folder only after its process has ended.
//   - A file never changes once it has its name. A restore gives the tables to the lsm backend as hard
//     links, so the copy may delete them at any time, but a program that changes one fails the attempt.
//   - A folder holds the files of the newest checkpoint, of the checkpoints in progress, and of the
//     restored checkpoint until their originals are verified.
//   - The only write to the storage replaces a corrupt file with the bytes that _metadata describes.
//     A standby only reads.
//
// # Order of calls
//
// A process calls [Open] once, and [Copy.Follow] while it is a standby. An attempt reads its
// checkpoint through [Copy.Reading] and then calls [Copy.BeginAttempt]. Each subtask writes its part of
// a checkpoint through [Copy.BeginUpload], and reports the outcome with [Copy.Complete] or
// [Copy.Abort]. [Copy.Close] leaves the files for the next process.
package localcopy
