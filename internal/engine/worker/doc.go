// Package worker builds and serves one subtask, for any host. It creates the operator
// chain and the operators' contexts, restores their state, and writes their snapshots.
// It knows nothing of the job's life cycle or of the coordinator: the host supplies the
// channels and metrics, and a [Reporter] receives all results.
//
// # Order of calls
//
//  1. [NewRestored] matches a snapshot with the job, if there is a snapshot to restore.
//  2. [New] opens the resources that the attempt's subtasks share in this process.
//  3. [Worker.NewSubtask] builds each subtask. It is called again to replace a subtask
//     whose region restarts.
//  4. The host calls Run on the subtask and then [Subtask.WaitForSnapshots]. A host that
//     drives subtasks by hand sets Config.Stepped and calls Open, Work and Close.
//  5. [Worker.Close] removes the local state.
//
// # Restore
//
// Restore flows from the snapshot to the operator. NewRestored refuses or drops state
// that the job does not declare (unclaimed.go). NewSubtask selects the subtask's splits
// and watermark (redistribute.go). The subtask reads its share of the operator state before its
// operators open (lists.go). When the operator opens, it first opens its
// LSM tier, which reuses the snapshot's lsm files if it can, and otherwise reads the
// keyed state section by section (keyed.go, native.go).
//
// # Invariants
//
//   - A subtask answers each barrier that it passes with exactly one Ack or Decline, and
//     reports the barrier's committables with Prepared before that.
//   - Snapshot files go to the barrier's Target. A subtask that declines tries to delete
//     the files that it wrote, and frozen state is released in every case.
//   - The small data files of a checkpoint may instead travel in the Ack, within a budget of
//     memory (packs.go). No subtask waits for another to write its files.
//   - [Subtask.PostComplete] must precede every later barrier. Otherwise a checkpoint
//     could refer to files that the coordinator deletes.
//   - A failure of the checkpoint storage only declines the snapshot. A failure of a
//     codec or of the local disk also fails the attempt (see [FailsAttempt]).
package worker
