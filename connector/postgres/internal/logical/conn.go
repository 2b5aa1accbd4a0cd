package logical

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// sourceSettings make the text of a value the same in a query and in the log, whatever the role's
// settings are. A query fails instead of omitting rows or waiting in silence for a lock.
const sourceSettings = `SELECT set_config(name, value, false) FROM (VALUES
	('DateStyle', 'ISO'), ('IntervalStyle', 'postgres'), ('TimeZone', 'UTC'), ('bytea_output', 'hex'), ('extra_float_digits', '3'),
	('row_security', 'off'), ('lock_timeout', '5s'), ('statement_timeout', '0'), ('transaction_timeout', '0'), ('idle_session_timeout', '0'),
	('wal_sender_timeout', '30s'), ('synchronous_commit', 'local'), ('jit', 'off'),
	('default_transaction_isolation', 'read committed')) s(name, value) WHERE current_setting(name, true) IS NOT NULL`

var errStandby = errors.New("the server is a standby; connect to the primary server, or list all servers and add target_session_attrs=read-write to the connection string")

// Conn is a connection of the source for queries. It connects at its first use and after each
// error. Its methods must not run concurrently.
type Conn struct {
	source *Source
	name   sessionName
	*client.Connection
	beats int64
}

func (c *Conn) connect(ctx context.Context) (err error) {
	if c.Connection, err = c.source.Dial(ctx, nil); err != nil {
		return err
	}
	if c.Pooled {
		ctx, cancel := context.WithTimeout(ctx, shortTimeout)
		defer cancel()
		if err := c.verifyOwnSession(ctx); err != nil {
			return err
		}
	}
	if c.PgConn().ParameterStatus("in_hot_standby") == "on" {
		return errStandby
	}
	_, err = c.configure(ctx, c.PgConn(), "")
	return err
}

// configure applies the settings, the name and the limit of the source to a session, runs more
// statements, and returns the session's process.
func (c *Conn) configure(ctx context.Context, conn *pgconn.PgConn, more string) (process uint32, _ error) {
	conn.Frontend().SetMaxBodyLen(memoryOf(ctx).message())
	ctx, cancel := context.WithTimeout(ctx, shortTimeout)
	defer cancel()
	results, err := conn.Exec(ctx, fmt.Sprintf("SELECT pg_backend_pid(), set_config('application_name', '%s', false); %s; %s", c.name, sourceSettings, more)).ReadAll()
	if err != nil {
		return 0, err
	}
	id, err := strconv.ParseUint(string(results[0].Rows[0][0]), 10, 32)
	return uint32(id), err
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
		err = client.MarkFatal(explainLargeMessage(err))
		return client.IsFatal(err) || errors.Is(err, errRestartNeeded), err
	})
}

// briefly calls fn, and closes the connection if it is lost meanwhile.
func (c *Conn) briefly(ctx context.Context, fn func(context.Context) error) error {
	defer c.watch(ctx, c.Socket, c.Process)()
	return fn(ctx)
}

// replicationConn is a replication connection with its watchdog.
type replicationConn struct {
	*pgconn.PgConn
	// process differs from the id that a proxy announces.
	process      uint32
	stopWatchdog func()
}

// close accepts nil.
func (r *replicationConn) close() {
	if r != nil {
		r.stopWatchdog()
		client.ClosePgConn(r.PgConn)
	}
}

// dialReplication opens a replication connection to the server of c, with the credentials of c.
func (c *Conn) dialReplication(ctx context.Context) (*replicationConn, error) {
	config := c.Config()
	client.TryFirst(config, c.Address)
	config.RuntimeParams["replication"] = "database"
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if client.SQLState(err) == client.InsufficientPrivilege {
		return nil, client.Fatalf("the role may not replicate; run: ALTER ROLE %s REPLICATION; (on Amazon RDS: GRANT rds_replication TO %[1]s;)", catalog.Quote(config.User))
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && c.Pooled && refusal.Code == client.ProtocolViolation && strings.Contains(refusal.Message, "replication") {
		return nil, c.errPooler()
	}
	if err != nil {
		return nil, err
	}
	// After an error, the server would decode its current transaction again.
	process, err := c.configure(ctx, conn, "SET lock_timeout = 0")
	if err != nil {
		client.ClosePgConn(conn)
		return nil, err
	}
	return &replicationConn{conn, process, c.watch(ctx, client.SocketOf(conn), process)}, nil
}

// flushLog makes all visible transactions durable, and returns a position after them. With
// synchronous_commit = off, a crash of the server could otherwise undo a row that a query has returned.
// The commit of an empty message flushes the log, and changes no table. The message's own position is not
// used, because Aurora can return an unrelated one.
func (c *Conn) flushLog(ctx context.Context) (at pglogrepl.LSN, _ error) {
	var process uint32
	err := c.QueryRow(ctx, `SELECT at::text, pg_backend_pid(), CASE WHEN pg_current_wal_flush_lsn() < at THEN pg_logical_emit_message(true, 'weir', '') END
		FROM pg_current_wal_insert_lsn() at`).Scan(&at, &process, nil)
	if err != nil {
		return 0, fmt.Errorf("flush the server's log: %w", err)
	}
	if process != c.Process { // The rows may have been read without the settings.
		return 0, c.errPooler()
	}
	return at, nil
}
