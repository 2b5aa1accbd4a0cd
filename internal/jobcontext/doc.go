// Package jobcontext carries settings from the host and the engine to connectors: the kafka.* and
// postgres.* options of the job's configuration, what happens to bad records, and how a source starts.
//
// A context holds all of them as one [Values], which [From] reads and [With] extends. The package imports
// no client library, so a job links only the clients that it uses.
//
// The same context also carries the job's monitor (package health), and the event time that the subtasks of a source
// share (package frontier).
package jobcontext
