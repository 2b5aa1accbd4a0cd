package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/base/jobcontext"
)

const minServerVersion = 130000

// destination holds the tables of a sink, with their schemas.
type destination struct {
	table *table
	// key holds the columns that identify a record. It may be empty.
	key     []string
	markers tableName
	// deadLetters is nil if a bad record ends the job.
	deadLetters *tableName
	// maxPrepared is the server's max_prepared_transactions.
	maxPrepared int
}

// checkDestination checks the server and the sink's table, and creates the sink's other tables. It
// logs warnings only if warn is true, so that a sink does not log them once per subtask.
func (c *config) checkDestination(ctx context.Context, s *session, warn bool) (*destination, error) {
	d := &destination{key: c.key}
	var version int
	var readOnly, fsync bool
	err := s.conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::int, current_setting('transaction_read_only')::bool,
		current_setting('fsync')::bool, current_setting('max_prepared_transactions')::int`).Scan(&version, &readOnly, &fsync, &d.maxPrepared)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the server's settings: %w", err)
	case version < minServerVersion:
		return nil, fatalf("the server %s has PostgreSQL %d; the sink needs version 13 or later", s.address, version/10000)
	case readOnly:
		return nil, fatalf("the server %s is read-only: it is a standby, or default_transaction_read_only is on; "+
			"connect to the primary server, or list all servers and add target_session_attrs=read-write to the connection string", s.address)
	case c.mode == twoPhaseMode && d.maxPrepared == 0:
		return nil, fatalf("max_prepared_transactions is 0 on the server %s, so PREPARE TRANSACTION is disabled; "+
			"set it to at least twice the sink's parallelism and restart the server, or use postgres.Sink, which needs no setting", s.address)
	}
	if d.table, err = describeTable(ctx, s.conn, c.table); err != nil {
		return nil, err
	}
	if err := c.checkTable(ctx, s, d.table); err != nil {
		return nil, err
	}
	if d.key == nil {
		d.key = d.table.primaryKey
	}
	if warn && !fsync {
		s.owner.Logger().Warn("fsync is off on the PostgreSQL server, so a crash of its machine can lose committed rows", "server", s.address)
	}
	if warn && d.table.unlogged {
		s.owner.Logger().Warn("the table is unlogged, so a crash of the PostgreSQL server empties it; use ALTER TABLE … SET LOGGED", "table", d.table.name.String())
	}
	if c.mode != upsertMode {
		d.markers = c.markerTable.orSchema(d.table.name.schema)
		if err := markerTable(c.mode).ensure(ctx, s, d.markers); err != nil {
			return nil, err
		}
	}
	deadLetters, keys := c.deadLetterTable, jobcontext.BadRecordsFrom(ctx)
	if text := keys.Table.Use(); text != "" {
		name, err := parseTableName(text)
		if err != nil {
			return nil, fatalf("bad-records.%s.table: %w", keys.Operator, err)
		}
		deadLetters = &name
	}
	if deadLetters != nil {
		d.deadLetters = new(deadLetters.orSchema(d.table.name.schema))
		if err := deadLetterTable().ensure(ctx, s, *d.deadLetters); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func (c *config) checkTable(ctx context.Context, s *session, t *table) error {
	switch {
	case t.kind != "r" && t.kind != "p":
		return fatalf("%s is not a table; write to an ordinary or a partitioned table", t.name)
	case len(t.insertRules) > 0:
		return t.refuseRules(t.insertRules)
	case c.mode == upsertMode && len(t.updateRules) > 0:
		return t.refuseRules(t.updateRules)
	case c.mode == upsertMode:
		return checkPrivileges(ctx, s, t.name, "SELECT", "INSERT", "UPDATE")
	case t.rowSecurity:
		return fatalf("table %s has row-level security, with which the server refuses COPY; use a role with BYPASSRLS, or postgres.UpsertSink", t.name)
	}
	return checkPrivileges(ctx, s, t.name, "INSERT")
}

func checkPrivileges(ctx context.Context, s *session, name tableName, privileges ...string) error {
	var role string
	var missing []string
	err := s.conn.QueryRow(ctx, `SELECT current_user::text, array(SELECT p FROM unnest($2::text[]) p WHERE NOT has_table_privilege($1::text, p))`,
		name.String(), privileges).Scan(&role, &missing)
	if err != nil {
		return fmt.Errorf("look up the privileges on table %s: %w", name, err)
	}
	if len(missing) > 0 {
		return fatalf("the sink's role lacks privileges on table %s; run GRANT %s ON %s TO %s", name, strings.Join(missing, ", "), name, quote(role))
	}
	return nil
}

// ownTable is a table that the sink creates.
type ownTable struct {
	// option is the option that names the table.
	option     string
	definition string
	// columns are the columns that the sink writes.
	columns, privileges []string
}

// ensure creates the table if it does not exist, and checks it.
func (o ownTable) ensure(ctx context.Context, s *session, name tableName) error {
	t, err := describeTable(ctx, s.conn, name)
	if errors.Is(err, errNoTable) {
		create := fmt.Sprintf("CREATE TABLE %s (%s)", name, o.definition)
		_, err = s.exec(ctx, create)
		switch code := sqlState(err); {
		case code == insufficientPrivilege || hasClass(err, "3F"):
			return fatalf("create table %s: %w; choose another table with postgres.%s, or run %s and grant %s on it to the sink's role",
				name, err, o.option, create, strings.Join(o.privileges, ", "))
		case err != nil && code != uniqueViolation && code != duplicateTable && code != duplicateObject: // Another session may have created it.
			return fmt.Errorf("create table %s: %w", name, err)
		}
		t, err = describeTable(ctx, s.conn, name)
	}
	if err != nil {
		return err
	}
	if _, err := t.targets(o.columns); err != nil {
		return fatalf("table %s does not have the columns that the sink needs (%s); choose another table with postgres.%s", name, o.definition, o.option)
	}
	return checkPrivileges(ctx, s, name, o.privileges...)
}

// open connects and checks the destination. It waits for a server that is unreachable.
func (c *config) open(ctx context.Context, o owner, warn bool) (s *session, d *destination, err error) {
	if s, err = c.newSession(ctx, o); err != nil {
		return nil, nil, err
	}
	err = s.retry(ctx, "connecting to PostgreSQL", func() (err error) {
		d, err = c.checkDestination(ctx, s, warn)
		return err
	})
	return s, d, err
}
