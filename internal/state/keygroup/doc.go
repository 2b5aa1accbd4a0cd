// Package keygroup divides the keys of an operator into key groups. A key group
// is the unit in which keyed state is distributed over subtasks, and
// redistributed when the parallelism changes.
//
// A key reaches its subtask in four steps:
//
//  1. [Encoding] gives the key its canonical bytes.
//  2. [Hasher] hashes those bytes to 32 bits (see [HashName]).
//  3. [Group] maps the hash to a key group.
//  4. [Subtask] maps the key group to a subtask; [RangeOf] is its inverse.
//
// Steps 3 and 4 are computed exactly as in Apache Flink. The encoding and the
// hash are Weir's own. They and every constant here are frozen: a change would
// make existing snapshots unreadable.
//
// The functions that take a parallelism or a number of key groups do not
// validate it. Call [Check] first.
package keygroup
