// Package remote runs a job in several processes under a cluster host. The host starts one master
// process per attempt, which calls [ServeMaster], and worker processes, which call [ServeWorkers].
// It connects them by the protocol of package frame: it moves elements between subtasks, relays
// control messages, and restarts everything after any failure. Recovery, snapshots and commits are
// those of the embedded runner, so the ledger alone decides what a restart restores.
//
// # An attempt
//
//  1. When all subtasks are connected, the master recovers the job and sends start to each subtask.
//  2. A worker confirms that it sees the attempt's ledger record, builds the subtask, and answers
//     ready. When all are ready, the master lets them run and starts the enumerators.
//  3. The attempt ends when its coordinator does, when a subtask reports a failure, or when the host
//     closes the socket. After the last snapshot of a job, the master closes the subtasks first.
//
// # Carriers
//
// A barrier travels as an element, and the subtask's own code aligns it. The host merges all inputs
// into one stream, however, so a worker cannot stop reading a single channel. A checkpoint of the
// cluster therefore follows each barrier directly, and the cluster's alignment stops the channel.
// That checkpoint is the barrier's carrier. It holds no state, and completes after Weir's snapshot.
// No record follows the last barrier of a job, so that barrier has no carrier.
//
// # Grants
//
// The host's buffers can hold minutes of work for a slow function, and a barrier waits behind that
// work. Each consumer therefore grants its channels about one second of work, in records, and the
// master forwards the grants to the producers. A fast consumer grants unlimited windows once. The host
// holds back the commands for a subtask until the carrier has passed that subtask, so a producer that
// expects a barrier continues without grants, at the last rate.
//
// # Watermarks
//
// A channel keeps its newest watermark and sends it within the next batch. A quiet channel sends it
// once per watermark interval. The final watermark does not wait.
//
// # Invariants
//
//   - Grants affect only timing. A channel whose records are all consumed gets room again.
//   - A watermark keeps its position in its channel, unless the next element is a watermark and replaces it.
//   - Only the order of the elements in each channel decides what a snapshot contains. A carrier that
//     is late, lost or aborted can fail a snapshot, but cannot make it wrong.
//   - A worker queues no element behind an incomplete barrier that has a carrier. If one arrives, the
//     carrier is gone, and the worker declines the barrier. Input therefore never blocks for ever.
//   - Control messages between the master and a subtask are numbered. A gap fails the attempt.
//   - A barrier names the newest completed checkpoint, because it can overtake that notification.
//   - Barriers leave in the order of their IDs. A barrier that cannot is withdrawn.
package remote
