// Package window defines event-time windows.
//
// A job calls [Tumbling] or [Sliding], optionally with [Offset], and passes the resulting
// [Assigner] to package stream. Each result comes with the [Span] of its window. The deprecated
// names belong to the engine.
//
// Windows are half-open intervals of milliseconds since the epoch: a record whose timestamp equals
// the end of a window belongs to the next window.
//
// Overlapping windows share their contents. An assigner cuts time into slices at every window start
// and end. Each window is therefore a whole number of slices, and a record belongs to exactly one
// slice, however many windows cover it. The engine keeps one accumulator per slice and merges a
// window's accumulators when the window fires.
package window
