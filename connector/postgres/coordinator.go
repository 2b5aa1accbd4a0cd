package postgres

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/twophase"
)

// A TwoPhaseSink commits a transaction only after a completed checkpoint lists it, so a crash in any step neither
// loses nor repeats a row:
//
//  1. The subtask writes its rows into an open transaction. After a crash, the server rolls it back, and the input is
//     read again.
//  2. At the barrier, the subtask adds a proof to the marker table and prepares the transaction, which then outlives
//     the connection (participant.PreCommit). Unless the restored checkpoint lists it, the sweep rolls it back.
//  3. The checkpoint completes, and the coordinator sends COMMIT PREPARED. After a crash, recovery sends it again. The
//     server gives the same error for a committed transaction as for one that was rolled back. The proof is visible
//     only after a commit, so it distinguishes the two (coordinator.outcome).
//
// The other exactly-once sinks prepare no transaction; see publisher.

// coordinator ends prepared transactions. It has its own connection, so a writer that waits for the
// locks of a prepared transaction does not delay the commit.
type coordinator struct {
	config  *config
	ctx     connector.CommitterContext
	session *session
	// last is the transaction that this attempt has committed last, and lastConnection is the number
	// of the last connection on which it was known to be committed.
	last           Transaction
	lastConnection int
}

// retry runs fn as session.retry does. fn returns the final outcome of a transaction separately,
// because that error must not be retried.
func (c *coordinator) retry(ctx context.Context, operation string, fn func() (outcome, err error)) (outcome error) {
	if c.session == nil {
		s, err := c.config.newSession(ctx, c.ctx)
		if err != nil {
			return err
		}
		c.session = s
	}
	err := c.session.retry(ctx, operation, func() (err error) {
		outcome, err = fn()
		return err
	})
	if err != nil {
		return err
	}
	return outcome
}

func (c *coordinator) Commit(ctx context.Context, t Transaction) error {
	return c.retry(ctx, "committing a prepared transaction in PostgreSQL", func() (outcome, err error) {
		if err := c.checkLast(ctx); err != nil {
			return nil, err
		}
		if outcome, err = c.commit(ctx, t); outcome == nil && err == nil {
			c.last, c.lastConnection = t, c.session.connects
		}
		return outcome, err
	})
}

func (c *coordinator) RecoverAndCommit(ctx context.Context, t Transaction) error {
	return c.Commit(ctx, t)
}

func (c *coordinator) commit(ctx context.Context, t Transaction) (outcome, err error) {
	_, err = c.session.exec(ctx, "COMMIT PREPARED "+t.id.literal())
	if err == nil && c.session.conn.Asynchronous {
		// The statement cannot run in a transaction, so it has not waited for the standbys.
		return nil, awaitStandbys(ctx, c.session, t.markers)
	}
	if client.SQLState(err) != client.UndefinedObject {
		return nil, explainEnd(t, err)
	}
	if outcome, err = c.outcome(ctx, t); outcome != nil || err != nil {
		return outcome, err
	}
	// The earlier commit may have been interrupted while it waited for a standby.
	return nil, awaitStandbys(ctx, c.session, t.markers)
}

// explainEnd adds the remedy to an error of COMMIT PREPARED or ROLLBACK PREPARED.
func explainEnd(t Transaction, err error) error {
	switch client.SQLState(err) {
	case client.InsufficientPrivilege:
		return client.Fatalf("end the prepared transaction %s: %w; connect with the role that has prepared it, which pg_prepared_xacts shows", t, err)
	case client.FeatureNotSupported:
		return client.Fatalf("end the prepared transaction %s: %w; connect to the database %q, in which it was prepared", t, err, t.database)
	}
	return err
}

// checkLast detects after a reconnect that the server has lost commits. A server that has the last
// commit has all earlier commits. A pooler can change the server without a reconnect.
func (c *coordinator) checkLast(ctx context.Context) error {
	if c.lastConnection == 0 {
		return nil // This attempt has committed nothing yet.
	}
	sameServer := c.lastConnection == c.session.connects && !c.session.conn.Pooled
	if sameServer {
		return nil
	}
	prepared, outcome, err := c.inspect(ctx, c.last)
	if prepared {
		outcome = fmt.Errorf("the committed transaction %s is prepared again", c.last)
	}
	if outcome != nil {
		// The outcome is not wrapped, because it is not that of the transaction being committed.
		return client.Fatalf("the server has gone backwards and lost committed rows, as after an asynchronous failover (%s); "+
			"recover the server to its newest state, or restore a snapshot from before the loss with -s and --rewind", outcome.Error())
	}
	if err == nil {
		c.lastConnection = c.session.connects
	}
	return err
}

// outcome determines how a transaction that is not prepared has ended. The status of its xid is not
// enough: the server forgets it, and assigns the xid again if a failover has lost the transaction.
func (c *coordinator) outcome(ctx context.Context, t Transaction) (outcome, err error) {
	const inFuture = "future"
	var status, database string
	conn := c.session.conn
	err = conn.QueryRow(ctx, `SELECT coalesce(pg_xact_status($1::text::xid8), '')`, strconv.FormatUint(t.xid, 10)).Scan(&status)
	if client.SQLState(err) == client.InvalidParameterValue {
		status = inFuture
	} else if err != nil {
		return nil, err
	}
	// The proof is read after the status, so it is visible if the status is "committed".
	proof, err := newestProof(ctx, c.session, t.markers, t.id)
	if err == nil {
		err = conn.QueryRow(ctx, `SELECT current_database()::text`).Scan(&database)
	}
	switch {
	case err != nil:
		return nil, err
	case proof == t.id.checkpoint, proof > t.id.checkpoint && status != "aborted":
		// A later transaction of the writer deletes the proofs of the committed transactions; see insertProof.
		return nil, nil
	case database != t.database:
		return nil, client.Fatalf("the transaction %s was prepared in the database %q, but the sink is connected to %q; correct the connection string", t, t.database, database)
	case status == "aborted":
		return fmt.Errorf("%w: the prepared transaction %s was rolled back, by ROLLBACK PREPARED or in a failover", connector.ErrTransactionLost, t), nil
	case status == inFuture:
		return fmt.Errorf("%w: the server has never seen the transaction %s; it is another server, or a failover has lost the transaction", connector.ErrTransactionLost, t), nil
	case status == "in progress":
		return nil, errors.New("the transaction " + t.String() + " is no longer prepared, and its xid is still in progress")
	}
	return fmt.Errorf("%w: the transaction %s is not prepared, and table %s has no record of its commit; "+
		"the record was deleted, the server is another one, or a failover has lost the transaction", connector.ErrTransactionUnknown, t, t.markers), nil
}

// Inspect implements twophase.Inspector.
func (c *coordinator) Inspect(ctx context.Context, t Transaction) error {
	return c.retry(ctx, "inspecting a prepared transaction in PostgreSQL", func() (outcome, err error) {
		_, outcome, err = c.inspect(ctx, t)
		return outcome, err
	})
}

// inspect reports whether the transaction is prepared, and its outcome if it is not.
func (c *coordinator) inspect(ctx context.Context, t Transaction) (prepared bool, outcome, err error) {
	err = c.session.conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_prepared_xacts WHERE gid = $1)`, t.String()).Scan(&prepared)
	if err == nil && !prepared {
		outcome, err = c.outcome(ctx, t)
	}
	return prepared, outcome, err
}

func (c *coordinator) Open(ctx context.Context, lineages []string) (open []twophase.Open[Transaction], err error) {
	var gids []string
	err = c.retry(ctx, "listing the prepared transactions in PostgreSQL", func() (_, err error) {
		// A session of an earlier attempt could otherwise prepare its transaction after the listing.
		if err := c.session.fence(ctx); err != nil {
			return nil, err
		}
		rows, _ := c.session.conn.Query(ctx, `SELECT gid FROM pg_prepared_xacts WHERE database = current_database() ORDER BY prepared`)
		gids, err = pgx.CollectRows(rows, pgx.RowTo[string])
		return nil, err
	})
	operator := c.ctx.Operator()
	for _, gid := range gids {
		id, ok := parseTransactionID(gid)
		for _, lineage := range lineages {
			if ok && id.lineage == shortID(lineage) && id.operator == shortID(operator) {
				name := twophase.Name{Lineage: lineage, Attempt: id.attempt, Operator: operator, Subtask: int(id.subtask), Slot: int(id.checkpoint)}
				open = append(open, twophase.Open[Transaction]{Name: name, Txn: Transaction{id: id}})
			}
		}
	}
	return open, err
}

func (c *coordinator) RecoverAndAbort(ctx context.Context, t Transaction) error {
	return c.retry(ctx, "rolling back a prepared transaction in PostgreSQL", func() (_, err error) {
		if _, err = c.session.exec(ctx, "ROLLBACK PREPARED "+t.id.literal()); client.SQLState(err) == client.UndefinedObject {
			return nil, nil
		}
		return nil, explainEnd(t, err)
	})
}

func (c *coordinator) Close() error {
	if c.session != nil {
		c.session.close()
	}
	return nil
}
