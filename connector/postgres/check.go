package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/jobcontext"
)

const minServerVersion = 130000

// destination holds a table that a sink writes to and the sink's own tables, with their schemas.
type destination struct {
	// config is the configuration of the table.
	config *config
	table  *catalog.Table
	// key holds the columns that identify a record. It may be empty.
	key     []string
	markers catalog.TableName
	// deadLetters is nil if a bad record ends the job.
	deadLetters *catalog.TableName
	// maxPrepared is the server's max_prepared_transactions.
	maxPrepared int
	// changedDates holds the columns that reportChangedDates has reported.
	changedDates []string
}

// checkDestinations checks the server and the sink's tables, and creates the sink's own tables. It
// logs warnings only if warn is true, so that a sink does not log them once per subtask.
func (c *config) checkDestinations(ctx context.Context, s *session, warn bool) (all []*destination, _ error) {
	var d destination
	var version int
	var readOnly, fsync bool
	err := s.conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::int, current_setting('transaction_read_only')::bool,
		current_setting('fsync')::bool, current_setting('max_prepared_transactions')::int`).Scan(&version, &readOnly, &fsync, &d.maxPrepared)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the server's settings: %w", err)
	case version < minServerVersion:
		return nil, client.Fatalf("the server %s has PostgreSQL %d; the sink needs version 13 or later", s.address, version/10000)
	case readOnly:
		return nil, client.Fatalf("the server %s is read-only: it is a standby, or default_transaction_read_only is on; "+
			"connect to the primary server, or list all servers and add target_session_attrs=read-write to the connection string", s.address)
	case c.mode == twoPhaseMode && d.maxPrepared == 0:
		return nil, client.Fatalf("max_prepared_transactions is 0 on the server %s, so PREPARE TRANSACTION is disabled; "+
			"set it to at least twice the sink's parallelism and restart the server, or use postgres.Sink, which needs no setting", s.address)
	}
	if warn && !fsync {
		s.owner.Logger().Warn("fsync is off on the PostgreSQL server, so a crash of its machine can lose committed rows", "server", s.address)
	}
	if warn && len(s.conn.Ignored) > 0 {
		s.owner.Logger().Warn("the PostgreSQL sink ignores parameters of the connection string, because it tries the hosts in order and detects a lost connection by itself; remove them",
			"parameters", s.conn.Ignored)
	}
	if warn {
		if err := s.warnOfUnproven(ctx); err != nil {
			return nil, err
		}
	}
	for _, target := range c.tables() {
		t, err := catalog.Describe(ctx, s.conn, target.table)
		if err == nil {
			err = target.checkTable(ctx, s, t)
		}
		if err == nil {
			err = checkOrder(all, t)
		}
		if err != nil {
			return nil, err
		}
		if warn && t.Unlogged {
			s.owner.Logger().Warn("the table is unlogged, so a crash of the PostgreSQL server empties it; use ALTER TABLE … SET LOGGED", "table", t.Name.String())
		}
		key := target.key
		if key == nil {
			key = t.PrimaryKey
		}
		all = append(all, &destination{config: target, table: t, key: key})
	}
	schema := all[0].table.Name.Schema
	if c.mode != upsertMode {
		d.markers = c.markerTable.OrSchema(schema)
		if err := markerTable(c.mode).ensure(ctx, s, d.markers); err != nil {
			return nil, err
		}
	}
	deadLetters, keys := c.deadLetterTable, jobcontext.From(ctx).BadRecords
	if text := keys.Table.Use(); text != "" {
		name, err := catalog.ParseTableName(text)
		if err != nil {
			return nil, client.Fatalf("bad-records.%s.table: %w", keys.Operator, err)
		}
		deadLetters = &name
	}
	if deadLetters != nil {
		d.deadLetters = new(deadLetters.OrSchema(schema))
		if err := deadLetterTable().ensure(ctx, s, *d.deadLetters); err != nil {
			return nil, err
		}
	}
	for _, t := range all {
		t.markers = d.markers
		t.deadLetters = d.deadLetters
		t.maxPrepared = d.maxPrepared
	}
	return all, nil
}

func (c *config) checkTable(ctx context.Context, s *session, t *catalog.Table) error {
	switch {
	case t.Kind != "r" && t.Kind != "p":
		return client.Fatalf("%s is not a table; write to an ordinary or a partitioned table", t.Name)
	case len(t.InsertRules) > 0:
		return t.RefuseRules(t.InsertRules)
	case !c.copies() && len(t.UpdateRules) > 0:
		return t.RefuseRules(t.UpdateRules)
	case c.ignoreConflicts && t.Deferrable:
		return client.Fatalf("table %s has a deferrable unique or exclusion constraint, with which the server cannot ignore conflicts; make it NOT DEFERRABLE, or remove postgres.IgnoreConflicts", t.Name)
	case c.deletes != nil:
		return checkPrivileges(ctx, s, t.Name, "SELECT", "INSERT", "UPDATE", "DELETE")
	case c.upserts():
		return checkPrivileges(ctx, s, t.Name, "SELECT", "INSERT", "UPDATE")
	case t.RowSecurity && c.copies():
		return client.Fatalf("table %s has row-level security, with which the server refuses COPY; use a role with BYPASSRLS, or postgres.UpsertSink", t.Name)
	}
	return checkPrivileges(ctx, s, t.Name, "INSERT")
}

// checkOrder checks that t can be written after the earlier tables. Two tables that refer to each other
// may have either order.
func checkOrder(earlier []*destination, t *catalog.Table) error {
	for _, d := range earlier {
		switch {
		case d.table.OID == t.OID:
			return client.Fatalf("postgres.MultiSink has two targets for table %s; emit all its rows from one target", t.Name)
		case d.table.RefersTo(t) && !t.RefersTo(d.table):
			return client.Fatalf("table %s has a foreign key to table %s, which postgres.MultiSink would write later; list %[2]s first", d.table.Name, t.Name)
		}
	}
	return nil
}

func checkPrivileges(ctx context.Context, s *session, name catalog.TableName, privileges ...string) error {
	var role string
	var missing []string
	err := s.conn.QueryRow(ctx, `SELECT current_user::text, array(SELECT p FROM unnest($2::text[]) p WHERE NOT has_table_privilege($1::text, p))`,
		name.String(), privileges).Scan(&role, &missing)
	if err != nil {
		return fmt.Errorf("look up the privileges on table %s: %w", name, err)
	}
	if len(missing) > 0 {
		return client.Fatalf("the sink's role lacks privileges on table %s; run GRANT %s ON %s TO %s", name, strings.Join(missing, ", "), name, catalog.Quote(role))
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
func (o ownTable) ensure(ctx context.Context, s *session, name catalog.TableName) error {
	t, err := catalog.Describe(ctx, s.conn, name)
	if errors.Is(err, catalog.ErrNoTable) {
		create := fmt.Sprintf("CREATE TABLE %s (%s)", name, o.definition)
		_, err = s.exec(ctx, create)
		switch code := client.SQLState(err); {
		case code == client.InsufficientPrivilege || client.HasClass(err, "3F"):
			return client.Fatalf("create table %s: %w; choose another table with postgres.%s, or run %s and grant %s on it to the sink's role",
				name, err, o.option, create, strings.Join(o.privileges, ", "))
		case err != nil && code != client.UniqueViolation && code != client.DuplicateTable && code != client.DuplicateObject: // Another session may have created it.
			return fmt.Errorf("create table %s: %w", name, err)
		}
		t, err = catalog.Describe(ctx, s.conn, name)
	}
	if err != nil {
		return err
	}
	if _, err := t.Targets(o.columns); err != nil {
		return client.Fatalf("table %s does not have the columns that the sink needs (%s); choose another table with postgres.%s", name, o.definition, o.option)
	}
	return checkPrivileges(ctx, s, name, o.privileges...)
}

// open connects and checks the tables. It waits for a server that is unreachable.
func (c *config) open(ctx context.Context, o owner, warn bool) (s *session, d []*destination, err error) {
	if s, err = c.newSession(ctx, o); err != nil {
		return nil, nil, err
	}
	err = s.retry(ctx, "connecting to PostgreSQL", func() (err error) {
		d, err = c.checkDestinations(ctx, s, warn)
		return err
	})
	return s, d, err
}

// checkIndex checks that ON CONFLICT can use the key.
func (d *destination) checkIndex(ctx context.Context, s *session) error {
	var usable bool
	err := s.conn.QueryRow(ctx, `SELECT coalesce(bool_and(indimmediate), false) FROM pg_index i,
		LATERAL (SELECT array(SELECT a.attname::text FROM unnest(i.indkey[0:i.indnkeyatts-1]) k
			LEFT JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k) AS names) c
		WHERE indrelid = to_regclass($1) AND indisunique AND indisvalid AND indpred IS NULL AND names @> $2::text[] AND names <@ $2::text[]`,
		d.table.Name.String(), d.key).Scan(&usable)
	if err == nil && !usable {
		return client.Fatalf("an upsert needs a unique index on exactly the columns (%[2]s) that is neither partial nor deferrable; "+
			"run CREATE UNIQUE INDEX ON %[1]s (%[2]s) and drop a deferrable constraint on them, or name other columns with postgres.Key", d.table.Name, catalog.QuoteAll(d.key))
	}
	return err
}

// checkRecords checks that the records can be written to the table. The committer does not call it,
// because the rows in the log may have other columns.
func (d *destination) checkRecords(ctx context.Context, s *session) error {
	if _, err := d.config.newRowEncoder(d); err != nil {
		return err
	}
	if !d.config.upserts() {
		return nil
	}
	return s.retry(ctx, "connecting to PostgreSQL", func() error { return d.checkIndex(ctx, s) })
}
