// Package savepoint reads and writes snapshots without a running job, like Flink's State Processor
// API. Use it to inspect or repair the state of a job, or to create the initial state of a new job.
//
// Open opens a savepoint or a checkpoint. Snapshot.Entries iterates over a state using only the
// formats stored in the snapshot, so it does not need the job's types. Each reads the state key by
// key through the handles that the job's own functions declare. Verify checks a snapshot for
// corruption, and Diff compares two snapshots.
//
// New starts an empty savepoint, and From starts one with the content of an existing snapshot.
// Bootstrap and Edit add and change state through the job's own handles. Writer.Rename, Writer.Drop,
// Writer.DropState and Writer.SetMaxParallelism need no types. Writer.Write writes a canonical savepoint,
// which a job restores with -s.
package savepoint
