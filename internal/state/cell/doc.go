// Package cell is the core of package state, without the type of the values as a type parameter. It
// declares states, lays out their values in state memory, encodes them for snapshots, and converts
// stored values to a changed type.
//
// A cell is the storage of one keyed state: a [Single], a [List] or a [Map]. Its [Representation] moves
// values into and out of state memory. The typed handles of package state use the exported fields of a
// cell directly, which saves a call for each access.
//
// An operator that knows the type of its values only at run time uses [ValueIn] or [MapIn]. It converts
// the public registry and applies the public options:
//
//	rows := cell.ValueIn((*cell.Registry)(r), "rows", rowType, cell.Collect(opts))
//
// A [Bundle] keeps several small collections of a key in one block.
//
// In the methods of a cell, p is the address of a key's entry; see package entry. No function keeps the
// address of a key or a value, and a function that reads needs a zero value to read into.
//
// The tests are in package state, because they use the typed handles.
package cell
