// Package inputtime computes the watermark of a subtask from the watermarks of its input channels. It has no clock and
// does no I/O. docs/internals/event-time.md gives its rule with examples: idleness makes a record late only if its own
// split was idle while another moved on. The scripts in testdata show each case.
//
// An [Origin] is a source, or an operator that assigns event time. Each of its subtasks issues a numbered [Notice]
// whenever its status changes. The caller must keep these invariants:
//
//   - A subtask forwards each notice once, on all its outputs. Every channel thus delivers all notices of the origin
//     subtasks that it carries, in the order of their numbers.
//   - A notice precedes the records, the watermarks and the idle status that result from later input.
//   - A subtask that wakes up sends its active status before the notice that has woken it.
//
// A channel that has yet to deliver a notice which another channel has delivered is therefore out of date, and its idle
// status is not believed.
package inputtime
