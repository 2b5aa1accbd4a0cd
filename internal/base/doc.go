// Package base is the layer of small tools that know nothing of jobs, operators or state.
//
//   - amortize: the spacing of passes over many items, so that their cost per event is constant.
//   - backoff: the waits of a retry or polling loop.
//   - buildinfo: the version of Weir in the running program, and the checksums of its executable and arguments.
//   - change: notes on what a change of a job does to its restored state.
//   - concurrent: a limited number of requests at once, with or without ordered results, and a shared map.
//   - humanize: numbers, sizes and times as text.
//   - invariants: the build tag that switches on expensive checks.
//   - killpoint: labelled points at which a test kills or pauses the process.
//   - memlimit: the memory limit of the process.
//   - newer: the error for data that a newer version of Weir has stored.
//   - ordered: a map that keeps the order of insertion.
//   - printable: safe and short excerpts of users' data.
//   - redact: removal of secrets from messages, and the bound on their length.
//   - writeback: early writing of a growing file.
package base
