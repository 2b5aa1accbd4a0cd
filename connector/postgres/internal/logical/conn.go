package logical

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

const (
	// The source reports a connection that has not answered for slowAnswer, and replaces it after lostAnswer.
	slowAnswer = 20 * time.Second
	lostAnswer = 45 * time.Second
)

// sourceSettings make the text of a value the same in a query and in the log, whatever the role's
// settings are. A query fails instead of omitting rows or waiting in silence for a lock.
const sourceSettings = `SELECT set_config(name, value, false) FROM (VALUES
	('DateStyle', 'ISO'), ('IntervalStyle', 'postgres'), ('TimeZone', 'UTC'), ('bytea_output', 'hex'), ('extra_float_digits', '3'),
	('row_security', 'off'), ('lock_timeout', '5s'), ('statement_timeout', '0'), ('transaction_timeout', '0'), ('idle_session_timeout', '0'),
	('wal_sender_timeout', '30s'), ('synchronous_commit', 'local'), ('jit', 'off'), ('application_name', 'weir source'),
	('default_transaction_isolation', 'read committed')) s(name, value) WHERE current_setting(name, true) IS NOT NULL`

var (
	errNoAnswer = errors.New("the server does not answer")
	errStandby  = errors.New("the server is a standby; connect to the primary server, or list all servers and add target_session_attrs=read-write to the connection string")
)

// Conn is a connection of the source for queries. It connects at its first use and after each
// error. Its methods must not run concurrently.
type Conn struct {
	dialer *client.Dialer
	*client.Connection
}

func (c *Conn) connect(ctx context.Context) (err error) {
	if c.Connection, err = c.dialer.Dial(ctx, nil); err != nil {
		return err
	}
	if c.Pooled {
		return client.Fatalf("%s is a connection pooler, and the source needs sessions of its own; connect it directly to the server", c.Address)
	}
	if c.PgConn().ParameterStatus("in_hot_standby") == "on" {
		return errStandby
	}
	ctx, cancel := context.WithTimeout(ctx, lostAnswer)
	defer cancel()
	_, err = c.Exec(ctx, sourceSettings)
	return err
}

func (c *Conn) disconnect() {
	c.CloseAndWait()
	c.Connection = nil
}

// retry connects and calls fn until it succeeds or fails permanently, or ctx ends.
func (c *Conn) retry(ctx context.Context, operation string, fn func(*connector.Retry) error) error {
	loop := retry.Loop{Operation: operation, First: client.MinRetryPause, Limit: client.MaxRetryPause}
	return loop.Do(ctx, func(report *connector.Retry) (final bool, err error) {
		if c.Connection == nil {
			err = c.connect(ctx)
		}
		if err == nil {
			err = fn(report)
		}
		if err != nil {
			c.disconnect()
		}
		err = client.MarkFatal(err)
		return client.IsFatal(err) || errors.Is(err, errRestartNeeded), err
	})
}

// briefly calls fn, whose statements must all be short, with a time limit.
func (c *Conn) briefly(ctx context.Context, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, lostAnswer)
	defer cancel()
	address := c.Address
	defer time.AfterFunc(slowAnswer, func() { connector.NewRetry(ctx, "waiting for PostgreSQL").Failed(address, errNoAnswer) }).Stop()
	return fn(ctx)
}

// dialReplication opens a replication connection to the server of c, with the credentials of c.
func (c *Conn) dialReplication(ctx context.Context) (*pgconn.PgConn, error) {
	config := c.Config()
	client.TryFirst(config, c.Address)
	config.RuntimeParams["replication"] = "database"
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if client.SQLState(err) == client.InsufficientPrivilege {
		return nil, client.Fatalf("the role may not replicate; run: ALTER ROLE %s REPLICATION; (on Amazon RDS: GRANT rds_replication TO %[1]s;)", catalog.Quote(config.User))
	}
	if err != nil {
		return nil, err
	}
	if _, err = conn.Exec(ctx, sourceSettings).ReadAll(); err != nil {
		client.ClosePgConn(conn)
		return nil, err
	}
	return conn, nil
}

// flushLog makes all visible transactions durable, and returns a position after them. With
// synchronous_commit = off, a crash of the server could otherwise undo a row that a query has returned.
// The commit of an empty message flushes the log, and changes no table.
func (c *Conn) flushLog(ctx context.Context) (at pglogrepl.LSN, _ error) {
	err := c.QueryRow(ctx, `SELECT (CASE WHEN pg_current_wal_flush_lsn() >= at THEN at ELSE pg_logical_emit_message(true, 'weir', '') END)::text
		FROM pg_current_wal_insert_lsn() at`).Scan(&at)
	if err != nil {
		return 0, fmt.Errorf("flush the server's log: %w", err)
	}
	return at, nil
}
