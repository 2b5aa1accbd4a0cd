// Package tables holds the operators of package table. None has the type of its rows as a parameter: rows
// travel as Go values in untyped batches, and package table wraps each function of the user in a closure that
// converts pointers.
//
// # Invariants
//
//   - A change carries no old value. Each operator remembers what a key has contributed, so a function that
//     has changed at a restore cannot take back something that was never added.
//   - A change may repeat the current row or delete an absent key.
//   - The changes of a key leave the subtask that owns the key, in order. An operator with only such an input
//     therefore needs no shuffle, and can run in the stage of its producer. FlatMap keeps the order, but its
//     changes leave the subtask that owns the key of its input.
//   - Nothing is in flight at a checkpoint. State that only orders changes in flight is not stored.
//   - No function sees a row that an earlier revision has computed, and no snapshot holds such a row, unless the
//     stored rows are not whole; see repeat.go.
//
// docs/internals/format/tables.md lists the states.
//
// # Tests
//
// The first command runs the tests beside the operator. The second compares it with a model, and the third has the
// slow tests.
//
//	go test ./internal/operator/tables
//	go test ./internal/tests/operators -run Table
//	go test -tags long ./table ./internal/tests/tables
package tables
