// Package deepcopy gives a record memory of its own, so that a change of it reaches no other holder of the record.
//
// Slices, maps, pointers and the values in interfaces are copied at any depth, also in unexported fields. These stay shared:
//
//   - Strings and times, which cannot be changed.
//   - Errors, which are compared by their addresses.
//   - Pointers to structs with unexported fields or locks, such as clients and regular expressions. Protobuf messages are
//     copied nevertheless.
//   - Functions, channels, and the keys of maps.
package deepcopy
