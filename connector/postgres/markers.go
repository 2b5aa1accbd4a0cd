package postgres

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/writeahead"
)

func markerTable(m mode) ownTable {
	t := ownTable{
		option:     "MarkerTable",
		definition: `key text COLLATE "C" PRIMARY KEY, marker bigint NOT NULL, job text NOT NULL, updated_at timestamptz NOT NULL`,
		columns:    []string{"key", "marker", "job", "updated_at"},
		privileges: []string{"SELECT", "INSERT", "UPDATE"},
	}
	if m == twoPhaseMode {
		t.privileges = append(t.privileges, "DELETE")
	}
	return t
}

// readMarker returns the marker once the synchronous standbys have it. A commit whose wait for them
// was interrupted is visible on the primary server, so readMarker commits a change of the marker's
// row, which waits for all earlier commits.
func readMarker(ctx context.Context, s *session, markers catalog.TableName, key writeahead.Key) (writeahead.Marker, error) {
	var marker int64
	err := s.transact(ctx, func() error {
		return s.conn.QueryRow(ctx, fmt.Sprintf(`WITH touched AS (UPDATE %s SET updated_at = now() WHERE key = $1 RETURNING marker)
		SELECT coalesce(max(marker), 0) FROM touched`, markers), key.String()).Scan(&marker)
	})
	return writeahead.Marker(marker), err
}

// awaitStandbys returns when the synchronous standbys have all visible commits. The server waits
// only for a transaction that has written, so awaitStandbys inserts and deletes a row of its own. A
// prepared transaction may have locked any existing row.
func awaitStandbys(ctx context.Context, s *session, markers catalog.TableName) error {
	return s.transact(ctx, func() error {
		_, err := s.conn.Exec(ctx, fmt.Sprintf(`INSERT INTO %s (key, marker, job, updated_at) VALUES ($1, 0, $2, now())`, markers), s.name(), s.owner.Job())
		if err == nil {
			_, err = s.conn.Exec(ctx, fmt.Sprintf(`DELETE FROM %s WHERE key = $1`, markers), s.name())
		}
		return err
	})
}

// advanceMarker replaces the marker in the open transaction, and fails if it is not previous.
func advanceMarker(ctx context.Context, s *session, markers catalog.TableName, key writeahead.Key, previous, next writeahead.Marker) error {
	sql := `UPDATE %s SET marker = $2, job = $3, updated_at = now() WHERE key = $1 AND marker = $4`
	if previous == 0 {
		sql = `INSERT INTO %s AS m (key, marker, job, updated_at) VALUES ($1, $2, $3, now())
			ON CONFLICT (key) DO UPDATE SET marker = $2, job = $3, updated_at = now() WHERE m.marker = $4`
	}
	tag, err := s.conn.Exec(ctx, fmt.Sprintf(sql, markers), key.String(), int64(next), s.owner.Job(), int64(previous))
	if err != nil {
		return fmt.Errorf("update the marker in table %s: %w", markers, err)
	}
	if tag.RowsAffected() != 1 {
		return fmt.Errorf("the marker %s in table %s is no longer %d", key, markers, previous)
	}
	return nil
}

// insertProof adds a row to the open transaction that proves its commit. It deletes the rows of the
// writer's committed transactions, which the new row covers. Rows that a prepared transaction is
// deleting are skipped, so that the writer does not wait for that transaction.
func insertProof(ctx context.Context, s *session, markers catalog.TableName, id transactionID) error {
	_, err := s.conn.Exec(ctx, fmt.Sprintf(`WITH covered AS (
			DELETE FROM %[1]s WHERE key IN (SELECT key FROM %[1]s WHERE key LIKE $1 FOR UPDATE SKIP LOCKED))
		INSERT INTO %[1]s (key, marker, job, updated_at) VALUES ($2, $3, $4, now())`, markers),
		id.writerPattern(), id.String(), id.checkpoint, s.owner.Job())
	if err != nil {
		return fmt.Errorf("record the transaction in table %s: %w", markers, err)
	}
	return nil
}

// newestProof returns the checkpoint of the newest committed transaction of the writer of id, or -1.
func newestProof(ctx context.Context, s *session, markers catalog.TableName, id transactionID) (checkpoint int64, err error) {
	var exists bool
	if err := s.conn.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL`, markers.String()).Scan(&exists); err != nil || !exists {
		return -1, err
	}
	err = s.conn.QueryRow(ctx, fmt.Sprintf(`SELECT coalesce(max(marker), -1) FROM %s WHERE key LIKE $1`, markers), id.writerPattern()).Scan(&checkpoint)
	return checkpoint, err
}
