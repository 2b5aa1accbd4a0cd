package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// Behind a pooler, a new attempt cannot end the idle connection of a paused writer. It records its
// number in the marker table instead, and then ends the open transactions of earlier attempts. A writer
// names each transaction before it reads that number, so the transaction either is ended or stops.

func attemptKey(lineage string) string { return "weir:attempt:" + shortID(lineage) }

// attemptRows returns the rows that stop the attempts before the owner's attempt.
func attemptRows(o owner) (keys []string, attempts []int64) {
	keys, attempts = []string{attemptKey(o.Lineage())}, []int64{o.Attempt()}
	if committer, ok := o.(connector.CommitterContext); ok {
		for _, f := range committer.FormerLineages() {
			keys = append(keys, attemptKey(f.Lineage))
			attempts = append(attempts, f.LastAttempt+1)
		}
	}
	return keys, attempts
}

// findAttempts returns the marker table, and whether the session must record its attempt there. A direct
// connection must do so only if another attempt has used a pooler, so it needs no usable marker table.
func (s *session) findAttempts(ctx context.Context, keys []string) (markers catalog.TableName, needed bool, _ error) {
	t, err := catalog.Describe(ctx, s.conn, s.config.table)
	if err == nil {
		markers = s.config.markerTable.OrSchema(t.Name.Schema)
	}
	if s.conn.Pooled {
		return markers, true, err
	}
	var readable bool
	if err == nil {
		err = s.conn.QueryRow(ctx, `SELECT coalesce(has_table_privilege(to_regclass($1), 'SELECT'), false)`, markers.String()).Scan(&readable)
	}
	if readable {
		err = s.conn.QueryRow(ctx, fmt.Sprintf(`SELECT EXISTS (SELECT FROM %s WHERE key = ANY ($1::text[]))`, markers), keys).Scan(&needed)
	}
	if errors.Is(err, catalog.ErrNoTable) || client.HasClass(err, "42") {
		err = nil // checkDestinations reports the tables that the sink needs.
	}
	return markers, needed, err
}

// recordAttempt records the owner's attempt in the marker table, unless a newer attempt is recorded.
func (s *session) recordAttempt(ctx context.Context) error {
	c, o := s.config, s.owner
	keys, attempts := attemptRows(o)
	markers, needed, err := s.findAttempts(ctx, keys)
	if err != nil || !needed {
		return err
	}
	err = markerTable(c.mode).ensure(ctx, s, markers)
	if c.mode == upsertMode && errors.Is(client.MarkFatal(err), connector.ErrFatal) {
		o.Logger().Warn("the sink has connected through a pooler and cannot use its marker table, so a paused process of an earlier attempt could overwrite newer rows", "error", err)
		return nil
	}
	if err != nil {
		return err
	}
	s.attempts = &markers
	return s.transact(ctx, func() error {
		_, err := s.conn.Exec(ctx, fmt.Sprintf(`INSERT INTO %s AS m (key, marker, job, updated_at) SELECT *, $3::text, now() FROM unnest($1::text[], $2::bigint[])
			ON CONFLICT (key) DO UPDATE SET marker = EXCLUDED.marker, updated_at = now() WHERE m.marker < EXCLUDED.marker`, markers), keys, attempts, o.Job())
		return err
	})
}

// checkAttempt returns errFenced if a newer attempt is recorded.
func (s *session) checkAttempt(ctx context.Context) error {
	if s.attempts == nil {
		return nil
	}
	var newest int64
	key := attemptKey(s.owner.Lineage())
	switch err := s.conn.QueryRow(ctx, fmt.Sprintf(`SELECT coalesce(max(marker), -1) FROM %s WHERE key = $1`, s.attempts), key).Scan(&newest); {
	case err != nil:
		return fmt.Errorf("read the newest attempt from table %s: %w", s.attempts, err)
	case newest > s.owner.Attempt():
		return fmt.Errorf("%w: attempt %d; if the checkpoint directory comes from a backup, delete the row %q from table %s", errFenced, newest, key, s.attempts)
	case newest < s.owner.Attempt():
		return fmt.Errorf("table %s has lost the row %q, which the next connection writes again", s.attempts, key)
	}
	return nil
}
