// Package cep matches patterns against the records of one key. It has no clock, no I/O and no type
// parameters: a Host evaluates the conditions, stores the captures and receives the results.
//
// A Builder describes a pattern, Compile checks it and derives a Program, and a Matcher applies the
// Program to the Progress of a key, record by record in event-time order.
//
// # Invariants
//
//   - A partial match is a chain of captures and the set of steps that may capture next. A sequence
//     of captures has at most one partial match, however many steps it waits for.
//   - Partial matches that begin with the same captures share them. A capture counts the partial
//     matches, held matches and captures that refer to it, and a record counts its captures. Both
//     are removed when their count reaches zero.
//   - Partial and held matches are sorted by their first record. Those that time out, and those
//     that a skip strategy discards, are therefore a prefix.
package cep
