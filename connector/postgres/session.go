package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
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
//
// A session leaves no setting and no lock in a server process that it shares with other clients.
type session struct {
	owner   owner
	config  *config
	address string
	// token identifies the session in its name.
	token string
	conn  *client.Connection
	// attempts is the table in which the current connection has recorded the attempt, or nil.
	attempts *catalog.TableName
	// connects counts the connections so far.
	connects int
	// stopsIfFenced is true if the session must not reconnect while a newer attempt is connected.
	stopsIfFenced bool
	watcher       watcher
	// arrays is the memory for the parameters of a statement that writes rows.
	arrays [][]byte
	// unreplicated is set when the server stops waiting for a standby. It still reports the commit.
	unreplicated atomic.Bool
}

func (c *config) newSession(ctx context.Context, o owner) (*session, error) {
	if c.err != nil {
		return nil, c.err
	}
	settings, _, err := c.Settings(ctx)
	if err != nil {
		return nil, err
	}
	return &session{owner: o, config: c, address: client.JoinAddress(settings.Host, settings.Port), token: rand.Text()[:8]}, nil
}

// name returns the application_name of the session's transactions, and of a direct connection.
func (s *session) name() string {
	prefix := directPrefix
	if s.conn.Pooled {
		prefix = pooledPrefix
	}
	return applicationName(s.owner.Lineage(), s.owner.Attempt(), prefix+s.token)
}

func (s *session) connect(ctx context.Context) (err error) {
	s.conn, err = s.config.Dial(ctx, func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.Routine == "SyncRepWaitForLSN" && n.SeverityUnlocalized == "WARNING" {
			s.unreplicated.Store(true)
		}
	})
	if err != nil {
		return err
	}
	s.address, s.attempts = s.conn.Address, nil
	return s.watch(ctx, func() (err error) {
		if !s.conn.Pooled {
			_, err = s.exec(ctx, "SET application_name = '"+s.name()+"'")
		}
		// The other sinks write only together with their marker, which stops an earlier attempt by itself.
		recordsAttempt := s.config.mode == upsertMode || s.config.mode == twoPhaseMode
		if err == nil && recordsAttempt && s.owner.Lineage() != "" {
			// A lost connection of this session may have locked the row of the attempt.
			if err = s.fence(ctx); err == nil {
				err = s.recordAttempt(ctx)
			}
		}
		if err == nil {
			// This follows recordAttempt, to end the transactions that have read the earlier number; see attempts.go.
			err = s.fence(ctx)
		}
		if err == nil {
			s.connects++
		}
		return err
	})
}

// begin begins a transaction. It turns off the timeouts that would fail each try of a large transaction.
// It makes the commit durable, because the sinks delete their own copy of the rows after a commit.
// Deferred constraints become immediate, so that their errors belong to a statement whose rows are known.
func (s *session) begin(ctx context.Context) error {
	_, err := s.exec(ctx, `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL application_name = '`+s.name()+`';
		SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0; SET CONSTRAINTS ALL IMMEDIATE;
		SELECT set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true) IS NOT NULL;
		SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'`)
	return err
}

// transact runs fn in a transaction. After an error, the caller must close the session.
func (s *session) transact(ctx context.Context, fn func() error) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if err := fn(); err != nil {
		return err
	}
	return s.end(ctx, "COMMIT", "COMMIT")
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
	return client.MarkFatal(err)
}

// retry repeats try until it succeeds or fails permanently, or ctx ends. The operation is a phrase
// such as "writing to PostgreSQL".
func (s *session) retry(ctx context.Context, operation string, fn func() error) error {
	loop := retry.Loop{Operation: operation, Address: s.address, First: client.MinRetryPause, Limit: client.MaxRetryPause}
	return loop.Do(ctx, func(*connector.Retry) (bool, error) {
		err := s.try(ctx, fn)
		return errors.Is(err, connector.ErrFatal) || errors.Is(err, errFenced) || errors.Is(err, errDateChanged), err
	})
}

// exec runs statements that have no parameters, and returns the tag of the last statement.
func (s *session) exec(ctx context.Context, sql string) (tag pgconn.CommandTag, err error) {
	err = s.watch(ctx, func() error {
		// The comment lets the watcher find a statement that runs outside a transaction.
		results, err := s.conn.PgConn().Exec(ctx, "/* "+s.name()+" */ "+sql).ReadAll()
		if err == nil {
			tag = results[len(results)-1].CommandTag
		}
		return err
	})
	return tag, err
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
	s.conn.CloseAndWait()
	s.conn = nil
	s.watcher.disconnect()
}
