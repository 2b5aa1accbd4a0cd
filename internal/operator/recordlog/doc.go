// Package recordlog stores the records of all keys of a subtask in the order of their arrival, for operators
// whose records live only until the watermark passes them. Such a record needs no entry, no timer and no removal.
//
// A log is a list of Segments in the arena. The operator owns the list, finds the records by an index of its own,
// and frees whole segments. When memory is short, it can replace the oldest segments with a Run, which is a local file
// with an index of its own. Frozen adds logs to a snapshot in the format of package timeline.
//
// # Tests
//
// The tests of the operators that store state by time cover this package:
//
//	go test -tags long ./internal/tests/operators
package recordlog
