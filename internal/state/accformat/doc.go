// Package accformat reads and writes the []byte accumulators that hold records or other accumulators:
// rankings, pairs and the members of agg.Fields. Package agg uses it at run time, and the command weir to
// show a snapshot. The stored formats are in docs/internals/format/aggregates.md.
package accformat
