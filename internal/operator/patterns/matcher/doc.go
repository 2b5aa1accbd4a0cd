// Package matcher matches patterns against the records of one key. It has no clock, no I/O and no type
// parameters: a Host evaluates the conditions, stores the captures and receives the results.
//
// A Builder describes a pattern, Compile checks it and derives a Program, and a Matcher applies the
// Program to the Progress of a key, record by record in event-time order. Compile unrolls the
// sequences of steps (unroll.go), which the documentation of Flink calls groups.
//
// A key with few partial matches keeps them in a list, and each record passes over the list. Four
// mechanisms bound the work for a key with many, and none of them changes a result:
//
//   - Groups (groups.go, queue.go) hold the partial matches that wait for the same steps. A record is
//     offered to a group once, and the members are read only if the record concerns each separately.
//   - Runs (runs.go) store the records of a repetition once for all partial matches.
//   - Folding (fold.go, unfold.go, carry.go) lets the longest repetition stand for the shorter ones, until a record
//     treats them differently.
//   - Pruning (prune.go) removes the partial matches that the skip strategy is certain to discard.
//
// # Invariants
//
//   - A partial match is a chain of captures and the set of steps that may capture next. A sequence
//     of captures has at most one partial match, however many steps it waits for.
//   - Partial matches that begin with the same captures share them. A capture counts the partial
//     matches, held matches and captures that refer to it, and a record counts its uses: its
//     captures other than spans, and its run entries. Each is removed when its count reaches zero.
//   - Each list and each group is ordered by first record. The matches that time out, and those that a
//     skip strategy discards, are therefore a prefix of each. A group that waits for a step with a time
//     limit is also ordered by last record (bylast.go).
//   - The order of partial matches with the same first record has no meaning. Results are sorted when
//     they arise (order.go).
//
// # Tests
//
// The tests of the operator cover the matching:
//
//	go test -tags long ./internal/operator/patterns
package matcher
