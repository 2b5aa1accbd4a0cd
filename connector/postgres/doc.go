// Package postgres reads and writes tables of PostgreSQL.
//
// [Open] and [Table] follow tables through logical replication, from version 14 on. The sinks need version 13:
//
//   - [Sink] inserts each record exactly once. It needs no server setting.
//   - [MultiSink] inserts, updates and deletes rows of several tables in one transaction, exactly once.
//   - [UpsertSink] inserts, updates or deletes by key, at least once, without waiting for a checkpoint.
//   - [TableSink] keeps a table equal to a table of the job, exactly once.
//   - [TwoPhaseSink] inserts each record exactly once with PREPARE TRANSACTION.
//
// # Columns
//
// A record is a struct or a pointer to a struct. Each exported field, including the fields of
// embedded structs, fills one column. The column is the one that the field's tag db names, or else
// the one that matches the field's name or its JSON name without regard to case and underscores.
// The tag db:"-" omits a field. A column without a field gets its default. Nil pointers, slices and
// maps, and invalid sql.Null values, are NULL. docs/reference/postgres.md lists the types.
//
// A table name is "table" or "schema.table". Names are case-sensitive. Put a part that contains a
// dot in double quotes.
//
// # Errors
//
// At its start, a sink checks the table, the columns, the privileges and the server's settings, and
// ends the job if they do not fit. While the server is unreachable or a statement waits for a lock,
// the job reports the cause in its log and status. A record that cannot be encoded, or whose row
// the server rejects, ends the job with a [*connector.RecordError], unless the sink has a
// [DeadLetterTable]. No error or log line contains the connection string.
package postgres
