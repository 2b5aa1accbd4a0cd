// Package valuelist holds Go values that consist of numbers, booleans and strings, in a form that needs no codec and
// that the garbage collector does not scan.
//
// A value is one block: the words of its memory that belong to no string, the lengths of its strings, and their bytes.
// Reading and writing a value are therefore plain copies, and one prefetch covers it. With a []T and an allocation
// for the strings of each value, "orders -job reduce" of bench loses most of its gain to the collector.
//
// # Invariants
//
//   - The list keeps no string of its caller, so it keeps no larger buffer alive.
//   - The caller may keep the strings from Get and Copy, because they are copies.
//   - A List belongs to one goroutine. Any goroutine may call View and Clear on the result of Freeze.
package valuelist
