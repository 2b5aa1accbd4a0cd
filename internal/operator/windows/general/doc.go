// Package general runs all windows except the aggregates of tumbling and sliding event-time
// windows without a trigger, which package pane stores. It has no type parameters: an operator
// supplies the contents of the windows through Contents and Input.
//
// The type Rows holds the rows of a key, each with a span and an accumulator. An Engine decides what the
// rows mean:
//
//	windows                              a row is
//	with fixed bounds, default trigger   a slice of time, shared by the windows that cover it
//	sessions, default trigger            a session
//	custom windows, default trigger      a window
//	count windows                        a run of records; its span holds their positions
//	any other trigger                    a window; the state "triggers" has an entry for it
//
// # Invariants
//
//   - The rows of a key have ascending ends and starts that never decrease. Those of custom windows
//     (window.By) only ascend by end and then by start.
//   - A key has at most one timer per time domain. It is at or before the next time at which the key
//     has work, so a record that postpones that work does not touch the timer. The exception is a key
//     with Marks, after a restore that has lowered the watermark.
//   - Before Engine.Add or Engine.Shortcut, the operator has fired the key's event timers up to the
//     watermark.
//
// docs/internals/format/windows.md describes the stored states.
package general
