// Package stream is the API in which a job is written: sources, transformations, keyed
// state, event-time windows and sinks.
//
// A job begins with [From] and ends with [To]. Between them are stateless transformations
// ([Map], [Filter], [FlatMap], [Union]) and, after [KeyBy], operators with state: [Process]
// for a function with state and timers, [CoProcess] for such a function on two streams, and
// [Aggregate] for windows. Every transformation is a function that takes the stream first.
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
