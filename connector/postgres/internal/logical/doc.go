// Package logical is the source of package postgres, which follows tables through logical replication.
//
// The source creates a slot, reads the tables in ranges of keys, and then reads the log from the slot's
// first position. Each row of a range is at least as new as that position, and each change in the log is
// a whole row, except for large values that it leaves unchanged. The tables are therefore exact once the
// log has passed the end of the last range's query.
//
// The log omits some changes, such as a dropped partition. The source finds them in the catalog (verify.go),
// and reads the table again between the transactions of the log (reload.go).
//
// docs/internals/format/postgres-source.md specifies the stored state.
package logical
