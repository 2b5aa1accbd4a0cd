// Package stored tests what restores do with stored state.
//
//   - The files evolution_*_test.go change a type across a restore, in every place that stores a type of the user.
//   - The files changes_*_test.go test restores into a changed job: each row of docs/reference/changes.md, and random
//     sequences of accepted changes.
//   - The other files test that the savepoints of each release open, and that values come out of state as they went in.
package stored
