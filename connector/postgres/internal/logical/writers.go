package logical

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// This file finds the open transactions for which a reload must wait. The log may omit what they have written, as
// before the table was published, or may have their commit before queries see it.
//
// A transaction that has changed a relation holds a lock on it until queries see the change. That also holds for
// its subtransactions, and after PREPARE TRANSACTION. A transaction that has no such lock or no id yet can only write
// after the cause of the reload, so the log has its changes.

// writersQuery takes the known relations of a table, and adds newer partitions, because a write to a partition need
// not lock its parent. It joins by virtualtransaction, because a prepared transaction has no process. A transaction
// precedes its subtransactions in the result. pg_locks shows the locks of all roles to every role.
const writersQuery = `WITH RECURSIVE tree(oid) AS (
		SELECT unnest($1::oid[]) UNION SELECT i.inhrelid FROM pg_inherits i JOIN tree ON i.inhparent = tree.oid),
	held AS MATERIALIZED (SELECT * FROM pg_locks WHERE granted)
	SELECT transactionid FROM held WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND virtualtransaction IN (
		SELECT virtualtransaction FROM held WHERE locktype = 'relation' AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'SIReadLock')
			AND relation IN (TABLE tree) AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))
	ORDER BY age(transactionid) DESC`

// openWriters returns the transactions that may have changed a table, and that queries may not see yet.
func (s *logStream) openWriters(ctx context.Context, t *describedTable) ([]uint32, error) {
	var relations []uint32
	for _, r := range t.schema.Relations {
		relations = append(relations, r.OID)
	}
	rows, _ := s.reader.conn.Query(ctx, writersQuery, relations)
	writers, err := pgx.CollectRows(rows, pgx.RowTo[uint32])
	if client.SQLState(err) == client.InsufficientPrivilege { // An administrator has revoked the default.
		return s.openTransactions(ctx)
	}
	return writers, err
}

// openTransactions returns the open transactions of the whole server.
func (s *logStream) openTransactions(ctx context.Context) (open []uint32, _ error) {
	// A snapshot lists only the transactions that are older than a completed transaction.
	if _, err := s.reader.conn.Exec(ctx, `SELECT pg_current_xact_id()`); err != nil {
		return nil, err
	}
	v, err := s.awaitVisible(ctx, nil)
	for _, id := range v.running {
		open = append(open, uint32(id))
	}
	return open, err
}

func errReloadWaits(transaction uint32) error {
	return fmt.Errorf("a reload waits for the transactions that were open before it and may have written to the table; "+
		"look for %d in pg_stat_activity.backend_xid and pg_prepared_xacts.transaction", transaction)
}
