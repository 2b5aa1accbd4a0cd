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
// Only the committed reads of a served table follow the rules above. For all others, each subtask also keeps its rows
// in an ordered.Store (writer.go), of which readers see snapshots on their own goroutines. A cut is a point that all
// subtasks pass with the same input. The subtasks take snapshots there, and those of all tables of the region are
// published in one step (publish.go). There are three kinds of cuts: a checkpoint, the end of the input, and the end of an
// epoch. A cut is not published if a reader was within a transaction; another epoch then follows. A table is left out
// until it is loaded.
//
// A publication computes the changed rows once if the table has watchers (changelog.go). It wakes only the watchers
// whose range has a change (ranges.go). While its subscriber runs, a watcher holds no snapshot (watch.go), and the memory of
// its update is counted (loans.go). Sync asks the sources for their ends, waits for their readers (goals.go), and then for
// an epoch (sync.go), or for several if it meets asynchronous calls (drain.go).
//
// # Epochs
//
// Each subtask that leads to a served table is a Member. The end of an epoch does not travel through the queues.
// Each stage counts its work instead (progress.go):
//
//  1. A subtask with unpublished changes asks for an epoch, and so does Sync.
//  2. When no epoch is in flight, the pause has passed, no reader is within a transaction and no barrier has left only
//     some sources, the epoch is closed in all source stages (epochs.go, feed.go). It is now in flight.
//  3. A member of a closed stage handles the remaining elements of the epoch, flushes, and enters the next epoch.
//  4. A closed stage without work has finished. A stage is closed when all its producers have finished.
//  5. When all stages have finished, the epoch is published.
//
// These invariants hold:
//
//   - Every queued element has the epoch of its producer, and is handled within that epoch. An element of the next epoch
//     blocks its input. The results of timers and calls belong to the epoch in which they are emitted.
//   - An element is counted before it is queued, while its producer counts too. A finished epoch thus gets no new work.
//   - A member runs operators only within an epoch. It rests only if it waits for input, has flushed, and has no
//     unpublished rows, open transaction or pending calls. An epoch does not wake a member at rest. A subtask whose input
//     has ended rests like any other.
//   - A member of the epoch in flight has queued nothing of the next one, so alignment never blocks its outputs.
//   - A barrier has the same epoch at all sources, and therefore everywhere. The two alignments never wait for each other.
//     The end of an epoch waits for nothing that a late barrier would overtake.
//   - A failed member keeps its count, so its epoch is never published. A restarted region has new Epochs.
package liveread
