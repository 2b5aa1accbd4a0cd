// Package table joins and aggregates data that changes. A [Table] has at most one row for each primary
// key. When a row is updated or deleted, every table that is derived from it follows.
//
//   - [From] reads a table from a source, and [Latest] and [FromEdits] make one from a stream.
//   - [Map], [Filter], [FlatMap] and [GroupBy] transform one table.
//   - [Join], [LeftJoin] and [OuterJoin] join by primary key, and [JoinOn] and [LeftJoinOn] by foreign key.
//   - [Enrich] looks up a row for each record of a stream.
//   - [To] writes a table to a sink, and [Changes] returns its changes as a stream.
//   - [Serve] lets the program read, list and watch rows through a [View].
//
// At every checkpoint, and when the input ends, each table equals its query over the input so far.
// Between checkpoints a table can have intermediate values, which a View never shows. Tables have no event
// time, hold back no watermark, and never expire rows. They refuse checkpoints in at-least-once mode.
//
// Keys have the types that stream.KeyBy accepts, and rows those that state.ValueIn accepts. Unlike other
// state, a row keeps a nil slice or map apart from an empty one. All
// functions must depend only on their arguments, must not modify them, and must be safe for concurrent
// use.
//
// A restore by another executable, or with other flags, computes all derived tables again from the stored source rows,
// so that they follow changed functions. [Version] limits that to the deployments that need it. If storing has lost a
// part of those rows, the restore reloads them from PostgreSQL, or else keeps the derived rows and warns.
//
// An id identifies state in snapshots. The options are [Version], stream.Parallelism, stream.Named,
// stream.MaxBadRecordsPerHour and, for the rows that an operator stores, stream.RecordCodec and
// stream.MigrateRecords. docs/reference/tables.md lists the operators and their state.
package table
