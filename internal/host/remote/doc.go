// Package remote runs a job in several processes under a cluster host. The host starts one master
// process per attempt, which calls [ServeMaster], and worker processes, which call [ServeWorkers].
// It connects them by the protocol of package frame: it moves elements between subtasks, relays
// control messages, and restarts everything after any failure. Recovery, snapshots and commits are
// those of the embedded runner, so the ledger alone decides what a restart restores.
//
// # Vertices
//
// The host knows only the vertices and links of a graph.Layout. One task of the host has one connection, and
// runs one subtask for each stage of its vertex. These subtasks share the credit, the control messages and
// the carriers, but each has its own goroutine, queues and grants.
//
// A stage whose records must stay in order keeps the parallelism of its producer, whatever the host gives its vertex. The tasks
// take its subtasks in turn: of three subtasks, two tasks run two and one, and the last of four tasks runs none.
// An element names the task of its consumer. The edge and the producer then identify the subtask.
//
// # An attempt
//
//  1. When all tasks are connected, the master recovers the job. It reads no keyed state: the workers
//     download and verify each snapshot that it tries. It then sends start to each task.
//  2. A worker confirms that it sees the attempt's ledger record, builds the subtasks, and answers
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
// While subtasks restore keyed state, the master neither asks for a carrier nor loads one.
//
// # Grants
//
// The host's buffers can hold minutes of work for a slow function, and a barrier waits behind that
// work. Each consumer therefore grants its channels about one second of work, in records, and the
// master forwards the grants to the producers. A grant also has a rate, at which the producer refills that window
// by itself. What a consumer sends depends on its state:
//
//   - One that keeps up sends a grant only if the traffic outgrows the rate, or if its own capacity changes.
//   - One that is behind confirms each quarter of a window. The rate applies only when these grants fail to arrive.
//   - One that is stuck withdraws the rate.
//   - A fast one grants unlimited windows once.
//
// The host holds back the commands for a subtask until the carrier has passed that subtask, so a producer that
// expects a barrier continues even without a rate.
//
// The wait for a grant does not count as work. Instead, a grant states what the consumer could take, and the
// producer admits no more input than it can pass on. The windows of a deep job therefore grow together.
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
//   - In a shared vertex, no element passes between a subtask's barrier and its carrier, unless the carrier is
//     gone. A subtask that waits for the barriers of its neighbors takes no credit from them.
//   - Control messages between the master and a task are numbered. A gap fails the attempt.
//   - A barrier names the newest completed checkpoint, because it can overtake that notification.
//   - Barriers leave in the order of their IDs. A barrier that cannot is withdrawn.
package remote
