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
// # Positions
//
// A checkpoint stores the unread part of each range, and the logPosition after the last emitted change. A restore
// resumes from there, whatever the source had fetched beyond it. That position is between two transactions, unless a
// transaction is too large for the memory; it then also counts the emitted changes, which a restore skips.
//
// The server cannot send the log before the slot's confirmed position again. Unless the slot is temporary, the reader
// therefore confirms only the position of the oldest retained checkpoint (Reader.HandleEvent), so that each retained
// checkpoint stays restorable. A crash before the confirmation only makes the server keep its log for longer. If the
// slot is after the restored position nevertheless, changes would be missing, and origin.verifySlot ends the job.
//
// docs/internals/format/postgres-source.md specifies the stored state.
package logical
