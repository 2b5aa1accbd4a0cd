// Package stream is the API in which a job is written: sources, transformations, keyed
// state, windows, joins and sinks.
//
// A job begins with [From] and ends with [To]. Every transformation between them is a
// function that takes the stream first. Most operators with state need [KeyBy] before them,
// and those with two inputs need [Connect].
//
//   - Without state: [Map], [Filter], [FlatMap], [Union].
//   - Calls to a service: [AsyncMap], [KeyedAsyncMap].
//   - Running results: [Reduce], [RunningAggregate], [RunningTop], [Dedupe].
//   - Windows: [Aggregate], [Apply], [AggregateAll], [ApplyAll].
//   - Joins: [IntervalJoin], [TemporalJoin], [LatestJoin], [WindowJoin], [CoGroup].
//   - Sequences of records: [Match].
//   - Functions with their own state and timers: [Process], [CoProcess].
//
// # Building and running
//
// These functions only record a graph; package runner runs it. Mistakes are collected with
// their file and line, and [Job.Build] returns them together before anything runs.
//
// Sources, sinks and operators with state have an id, which matches them with their part of
// a snapshot. An id must be unique in the job and stay the same from one run to the next.
//
// # Rules for user functions
//
//   - All subtasks share the function of a stateless transformation. It must be safe for
//     concurrent use, and anything that it remembers is lost at a restart.
//   - A function with state is created by its constructor once per subtask, and is never
//     called concurrently. It keeps its state in the handles of package state.
//   - A record must not be changed after it has been emitted.
//   - An error or a panic fails the attempt. The job then restarts from its last checkpoint
//     or ends, as its restart strategy decides.
package stream
