// Package testhost runs a job as Flink and the shim do, without Java. It connects one master and one
// worker per slot over Unix sockets, and injects the faults that a test selects.
//
// It reproduces the behavior of Flink on which package remote depends:
//
//   - The channels between subtasks are bounded and keep their order. A subtask reads them as one input.
//   - A carrier blocks each channel on which it has arrived until it has arrived on all channels. A
//     newer carrier or a cancellation from upstream ends that wait; the notice of an abort does not.
//   - Only one carrier is being triggered at a time. It leaves when all earlier control messages
//     have been delivered, and later messages to a subtask wait until it has passed that subtask.
//   - Control messages are delayed, but stay in order for each subtask and direction.
//   - Any failure restarts the master and all workers.
//
// Carriers have no timeout, so a carrier that hangs makes the test hang.
package testhost
