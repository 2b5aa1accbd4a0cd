// Package jobcontext carries settings from the host to connectors: the kafka.* and postgres.*
// options of the job's configuration, what happens to bad records, and whether the subtasks of an
// operator share a process.
//
// The host puts the settings into the context of everything that the job runs. The package imports
// no client library, so a job links only the clients that it uses.
package jobcontext
