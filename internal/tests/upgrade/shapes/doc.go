// Package shapes has records that the releases of Weir store in different encodings, and operators that keep such
// records in each kind of state. It is also compiled against the two newest releases, so it uses only their public API.
//
// Checked-in savepoints hold these types and operators. Add a type or an operator instead of changing one.
package shapes
