// Package health collects the conditions that make a running job lose records
// or stall without failing: operations that are being retried, and records
// that are dropped, each for a [Reason]. It also holds the progress of a restore.
//
// A job has one [Monitor]. The host puts the monitor into the context of
// everything that the job runs, so operators, connectors and storages report
// to it without further plumbing. With a context that has no monitor, reports
// are ignored.
//
// The monitor starts no goroutine. The host calls [Monitor.Check] about once a
// second, which logs the warnings that are due, and [Monitor.Flush] when the
// job has ended. All functions are safe for concurrent use.
package health
