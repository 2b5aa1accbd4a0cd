package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
)

const (
	minRetryPause = 20 * time.Millisecond
	maxRetryPause = 5 * time.Second
	closeTimeout  = 2 * time.Second
)

// owner is the part that a SinkContext and a CommitterContext have in common.
type owner interface {
	Logger() *slog.Logger
	Job() string
	Lineage() string
	Attempt() int64
	Operator() string
	Count(name string, n int64)
}

// session is the connection of one writer or committer. It connects at its first use and after each
// error. Its methods must not run concurrently.
type session struct {
	owner   owner
	config  *pgx.ConnConfig
	address string
	// name is the application_name of the session's connections.
	name string
	conn *pgx.Conn
	// connects counts the connections so far.
	connects int
	// stopsIfFenced is true if the session must not reconnect while a newer attempt is connected.
	stopsIfFenced bool
	watcher       lockWatcher
	// unreplicated is set when the server stops waiting for a standby. It still reports the commit.
	unreplicated atomic.Bool
}

func (c *config) newSession(ctx context.Context, o owner) (*session, error) {
	if c.err != nil {
		return nil, c.err
	}
	dsn, err := c.connectionString(ctx)
	if err != nil {
		return nil, err
	}
	config, err := parseConnectionString(dsn)
	if err != nil {
		return nil, err
	}
	s := &session{
		owner: o, config: config, address: net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port))),
		name: applicationName(o.Lineage(), o.Attempt(), rand.Text()[:8]),
	}
	config.RuntimeParams["application_name"] = s.name
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.Routine == "SyncRepWaitForLSN" && n.SeverityUnlocalized == "WARNING" {
			s.unreplicated.Store(true)
		}
	}
	return s, nil
}

func (s *session) dial(ctx context.Context) (*pgx.Conn, error) {
	conn, err := pgx.ConnectConfig(ctx, s.config)
	if code := sqlState(err); code == undefinedObject || code == invalidParameterValue {
		// The server quotes the setting, which may be the end of an unquoted password.
		return nil, errInvalidURL
	}
	return conn, err
}

// sessionSettings turns off the timeouts that would fail each try of a large transaction. It makes
// commits durable, because the sinks delete their own copy of the rows after a commit.
const sessionSettings = `SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0;
	SELECT set_config('transaction_timeout', '0', false) WHERE current_setting('transaction_timeout', true) IS NOT NULL;
	SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'`

func (s *session) connect(ctx context.Context) (err error) {
	if s.conn, err = s.dial(ctx); err != nil {
		return err
	}
	_, err = s.exec(ctx, sessionSettings)
	if err == nil {
		err = s.fence(ctx)
	}
	if err == nil {
		s.connects++
	}
	return err
}

// try connects if necessary and calls fn. After an error it disconnects, which rolls back an open
// transaction and lets the next try find a new primary server.
func (s *session) try(ctx context.Context, fn func() error) (err error) {
	if s.conn == nil {
		err = s.connect(ctx)
	}
	if err == nil {
		err = s.watch(ctx, fn)
	}
	if err != nil {
		s.close()
	}
	return markFatal(err)
}

// retry repeats try until it succeeds or fails permanently, or ctx ends. The operation is a phrase
// such as "writing to PostgreSQL".
func (s *session) retry(ctx context.Context, operation string, fn func() error) error {
	loop := retry.Loop{Operation: operation, Address: s.address, First: minRetryPause, Limit: maxRetryPause}
	return loop.Do(ctx, func(*connector.Retry) (bool, error) {
		err := s.try(ctx, fn)
		return errors.Is(err, connector.ErrFatal) || errors.Is(err, errFenced), err
	})
}

// exec runs statements that have no parameters, and returns the tag of the last statement.
func (s *session) exec(ctx context.Context, sql string) (tag pgconn.CommandTag, err error) {
	results, err := s.conn.PgConn().Exec(ctx, sql).ReadAll()
	if err != nil {
		return tag, err
	}
	return results[len(results)-1].CommandTag, nil
}

// end ends the transaction with a statement whose command tag must be want. The server answers such
// a statement in a failed transaction with the tag ROLLBACK and no error.
func (s *session) end(ctx context.Context, sql, want string) error {
	tag, err := s.exec(ctx, sql)
	if err == nil && tag.String() != want {
		return fmt.Errorf("the server has answered %s with %s, because a statement of the transaction has failed", want, tag)
	}
	return err
}

func (s *session) close() {
	closeConn(&s.conn)
	closeConn(&s.watcher.conn)
}

// closeConn closes *conn, if it is not nil, and sets it to nil.
func closeConn(conn **pgx.Conn) {
	if *conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = (*conn).Close(ctx) // The socket is closed even after an error.
	select {
	case <-(*conn).PgConn().CleanupDone():
	case <-ctx.Done():
	}
	*conn = nil
}
