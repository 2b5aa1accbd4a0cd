package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
)

const (
	probeInterval = time.Second
	// eagerProbeInterval applies after a deadlock, because finding its row takes several statements.
	eagerProbeInterval = 5 * time.Millisecond
	probeTimeout       = 10 * time.Second
)

var (
	errSameCheckpoint = errors.New("the row conflicts with a row that another subtask has written for the same checkpoint, for example in a unique index")
	errStandbyWait    = errors.New("the commit waits for a synchronous standby; start the standby, or change synchronous_standby_names on the server")
	errUnreplicated   = errors.New("the wait for a synchronous standby was canceled, so only the primary server is known to have the commit")
)

// lockWatcher finds out on a second connection why a statement takes long. The server's
// lock_timeout would discard the work of the statement and would not name the lock's holder.
type lockWatcher struct {
	// waitsForCaller, if not nil, reports whether a prepared transaction can be committed only after
	// the watched statement has ended. The server cannot detect this deadlock.
	waitsForCaller func(gid string) bool
	conn           *pgx.Conn
	running, eager bool
}

// watch calls fn, which uses s.conn. While fn waits for a lock, watch reports the holder, and ends
// the holder if it belongs to an earlier attempt. It also reports a wait for a standby. If it has
// canceled a statement to resolve a deadlock, it returns the result of explainDeadlock. Calls may be
// nested.
func (s *session) watch(ctx context.Context, fn func() error) (err error) {
	w := &s.watcher
	if w.running {
		return fn()
	}
	w.running = true
	var (
		wg       sync.WaitGroup
		canceled bool
		done     = make(chan struct{})
		pid      = s.conn.PgConn().PID()
	)
	wg.Go(func() { canceled = s.probeUntil(ctx, done, pid) })
	defer func() {
		close(done)
		wg.Wait()
		w.running, w.eager = false, w.eager || canceled
		if !w.eager {
			closeConn(&w.conn)
		}
		if canceled && sqlState(err) == queryCanceled {
			err = explainDeadlock(err)
		}
		if s.unreplicated.Swap(false) && err == nil {
			err = errUnreplicated
		}
	}()
	return fn()
}

// explainDeadlock returns errSameCheckpoint if the canceled statement has waited in an index of its
// own table, and otherwise a fatal error, because the row is then not at fault.
//
// The context of the server's error has one line for the wait, one for each enclosing statement or
// function, and usually one for the COPY. Only the lines are counted, because they are translated.
func explainDeadlock(canceled error) error {
	var lines []string
	if e, ok := errors.AsType[*pgconn.PgError](canceled); ok && e.Where != "" {
		lines = strings.Split(e.Where, "\n")
	}
	if len(lines) == 1 || len(lines) == 2 && strings.Contains(lines[1], "COPY") {
		return errSameCheckpoint
	}
	return fatalf("a trigger or a foreign key needs a row that another subtask has locked for the same checkpoint, so both would wait forever (%.500s); "+
		"use postgres.Sink, which writes a checkpoint in one transaction", strings.Join(lines, "; "))
}

// probeUntil probes until done is closed or it has canceled the statement. It cancels only once,
// because a second signal could reach a later statement.
func (s *session) probeUntil(ctx context.Context, done <-chan struct{}, pid uint32) (canceled bool) {
	interval := probeInterval
	if s.watcher.eager {
		interval = eagerProbeInterval
	}
	report := connector.NewRetry(ctx, "waiting for PostgreSQL")
	defer report.Succeeded()
	for !canceled {
		select {
		case <-done:
			return false
		case <-time.After(interval):
		}
		interval = min(2*interval, probeInterval)
		var cause error
		if canceled, cause = s.probe(ctx, pid); cause != nil {
			report.Failed(s.address, cause)
		} else {
			report.Succeeded()
		}
	}
	return true
}

const blockersQuery = `SELECT
	coalesce((SELECT p.gid FROM pg_locks l JOIN pg_prepared_xacts p ON p.transaction = l.transactionid
		WHERE l.pid = $1::int AND NOT l.granted LIMIT 1), ''),
	coalesce((SELECT string_agg(CASE b WHEN 0 THEN 'a prepared transaction (see pg_prepared_xacts)'
			ELSE format('server process %s (application %L)', b, a.application_name) END, ', ')
		FROM unnest(pg_blocking_pids($1::int)) b LEFT JOIN pg_stat_activity a ON a.pid = b), ''),
	EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1::int AND wait_event = 'SyncRep')`

// probe returns the reason why the server process waits, or nil if it does not wait.
func (s *session) probe(ctx context.Context, pid uint32) (canceled bool, cause error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	w := &s.watcher
	failed := func(err error) (bool, error) {
		closeConn(&w.conn)
		return false, fmt.Errorf("a statement has not ended, and the check for locks has failed: %w", err)
	}
	if w.conn == nil {
		var err error
		if w.conn, err = s.dial(ctx); err != nil {
			return failed(err)
		}
	}
	var gid, holders string
	var awaitsStandby bool
	if err := w.conn.QueryRow(ctx, blockersQuery, pid).Scan(&gid, &holders, &awaitsStandby); err != nil {
		return failed(err)
	}
	switch {
	case awaitsStandby:
		return false, errStandbyWait
	case gid != "" && w.waitsForCaller != nil && w.waitsForCaller(gid):
		if _, err := w.conn.Exec(ctx, `SELECT pg_cancel_backend($1::int)`, pid); err != nil {
			return failed(err)
		}
		return true, nil
	case gid != "":
		return false, fmt.Errorf("the prepared transaction %q holds a lock that the sink needs; if no job will commit it, end it with ROLLBACK PREPARED", gid)
	case holders == "":
		return false, nil
	}
	// A process of an earlier attempt may have connected after this session did.
	backends, err := otherBackends(ctx, w.conn)
	if err == nil {
		_, err = terminate(ctx, w.conn, slices.DeleteFunc(backends, func(b backend) bool { return compareAttempt(b.Name, s.owner) >= 0 }))
	}
	if err != nil {
		return failed(err)
	}
	return false, fmt.Errorf("the sink waits for a lock of %s; end that transaction", holders)
}
