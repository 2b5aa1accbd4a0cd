// Package host is the layer that places the master and the workers in processes.
//
//   - exchange: the queues between the stages of one process.
//   - flink: the jar, the Java shim and the REST client for Apache Flink.
//   - lease: the start of a standby on a storage without locks.
//   - local: the embedded host, with the master and all workers in one process.
//   - remote: the master and the workers as separate processes.
//   - standby: the check of the leader's checkpoint, and the order in which standbys take over.
package host
