// Package column matches the fields of a Go struct with the columns of a table, and encodes their values.
//
// A [RecordType] lists the fields. A [ValueEncoder] writes one of them in a [WireType], which is a format of
// COPY and of the sinks' write-ahead log.
package column
