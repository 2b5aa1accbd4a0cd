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
package liveread
