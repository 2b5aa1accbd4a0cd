// Package lease decides when a standby starts a job whose checkpoints are on a storage without
// locks. docs/internals/format/lease.md describes the files and the protocol.
//
// A process gets the lease with [Lease.Await] or [Lease.Seize], keeps it with [Lease.Hold], and
// ends it with [Lease.Release].
//
// Invariants:
//   - The lease does not protect data. The ledger fences a process whatever the lease says.
//   - Each term is created once, with PutIfAbsent. The highest term is the lease, and no process
//     deletes it.
//   - No file holds a time. A standby measures on its own monotonic clock, and counts only the time
//     in which it could read and write the storage itself.
package lease
