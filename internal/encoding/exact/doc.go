// Package exact decides how an exact form stores each part of a Go type. State uses such a form where the
// encoding of codec.For would change a value; docs/internals/format/rows.md specifies it.
//
// The package encodes nothing. The reference encoder of package codec and the fast path in package avroplan
// both follow the Layout that Of returns. Layout.AlteredByJSON describes what changes for a type that was stored as JSON.
//
// # Invariants
//
//   - A value is stored field by field. A marshaler is used only as a complete pair.
//   - Whatever the base of the form stores is stored too. This rule takes precedence: a part that only JSON
//     can store or rebuild stays JSON.
//   - The decisions are part of the stored format. Another decision needs another version of the form.
package exact
