// Package timeline is the keyed state in which joins buffer records: per key, a sequence of records
// in the order of their times, and in the order of arrival among equal times.
//
// A timeline is a B+ tree in the arena. Each record is encoded once into a segment (segment.go),
// and the tree holds only its time, one more number (the note) and its location. Adding a
// record and finding a time take O(log n) with 64 items per node, in any order of arrival. Records
// are removed only from the front, and without being decoded. A key with a single record usually has no node.
//
// With the lsm backend, a large timeline moves to disk (spilled.go).
//
// Snapshots store a timeline as a map state (docs/internals/format/joins.md), so the tools that read
// snapshots need not know this package.
//
// # Invariants
//
//   - No node is empty, and a root that is not a leaf has at least two items.
//   - The time of an item of an inner node is at most every time in its child, and at least every
//     time in the child before it. The time of a node's first item is exempt and never read.
//   - The bytes of a record never change. A node changes only if the arena reports it as writable;
//     otherwise it is copied, along with the path to it.
package timeline
