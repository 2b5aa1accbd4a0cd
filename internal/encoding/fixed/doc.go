// Package fixed encodes pointer-free values as little-endian bytes and decodes
// them. Fields are stored in order and without padding, identically on every
// architecture. Snapshots store this encoding and [Layout.String], so neither
// may change.
//
// [Of] compiles a [Layout] once per type. [Layout.Append] and [Layout.Load] then
// use no reflection; the caller must pass them a pointer to a value of that type.
package fixed
