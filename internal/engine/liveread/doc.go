// Package liveread lets any goroutine read the keyed state of a job that runs in this process.
//
// The factory of a keyed operator has a Target, which describes its keys and states, and the Target has
// a Router. A subtask attaches to the router once it has restored its state, and detaches when it closes.
//
// # Invariants
//
//   - State is read only on the goroutine of its subtask, between steps. The caller gets a copy.
//   - A current read travels through the subtask's mailbox, so back-pressure does not delay it. It counts
//     against the limit until the subtask has taken it, even if its caller has left.
//   - A committed read is repeated at each barrier, and answered by the first completed checkpoint at
//     whose barrier all its keys were read.
//   - A value is copied only if the read's Claim covers it. A subtask never waits for memory: it reports the
//     size, and the caller waits, holding nothing, and repeats the read.
//   - A failed read never fails the job.
//
// # Served tables
//
// Only the committed reads of a served table follow the rules above. For all others, each subtask keeps a second copy
// of its rows in an ordered.Store (writer.go), of which readers see snapshots on their own goroutines. A cut is a
// point that all subtasks pass with the same input. Each subtask takes a snapshot there, and the last one publishes
// the snapshots of all tables of the region in one step (publish.go). There are three kinds of cuts: a checkpoint, the
// end of the input, and the end of an epoch (epochs.go):
//
//  1. A subtask with unpublished changes asks for an epoch, and so does Sync.
//  2. When no epoch is in flight, the pause has passed and no reader is within a transaction (feed.go), every source
//     sends the end of the epoch.
//  3. The tasks that lead to a served table align it and pass it on.
//
// A cut is not published if a reader was within a transaction, and an epoch is not if it has crossed a checkpoint.
// Another epoch then follows. A table is left out until it is loaded.
//
// A publication computes the changed rows once if the table has watchers (changelog.go). A watcher holds no snapshot
// while its subscriber runs (watch.go). Sync asks the sources for their ends, waits for their readers, and then for
// an epoch (sync.go).
package liveread
