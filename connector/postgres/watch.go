package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/base/printable"
)

const (
	probeInterval = time.Second
	// eagerProbeInterval applies after a deadlock, because finding its row takes several statements.
	eagerProbeInterval = 5 * time.Millisecond
	probeTimeout       = 5 * time.Second
	// A connection is lost if it has been silent for goneLimit and the server has no process for it, or
	// for idleLimit while its process waits for the client. A statement that works or waits for a lock
	// has no time limit.
	goneLimit = 3 * time.Second
	idleLimit = 10 * time.Second
	// From this version on, the context of an error begins with the lock for which the statement has waited.
	lockContextVersion = 190000
)

var (
	errSilent         = errors.New("the connection does not answer, and the server is not running its statement, as after a failover or a network fault")
	errSameCheckpoint = errors.New("the row conflicts with a row that another subtask has written for the same checkpoint, for example in a unique index")
	errStandbyWait    = errors.New("the commit waits for a synchronous standby; start the standby, or change synchronous_standby_names on the server")
	errUnreplicated   = errors.New("the wait for a synchronous standby was canceled, so only the primary server is known to have the commit")
)

// watcher finds out on a second connection why a statement takes long. The server's
// lock_timeout would discard the work of the statement and would not name the lock's holder.
type watcher struct {
	// waitsForCaller, if not nil, reports whether a prepared transaction can be committed only after
	// the watched statement has ended. The server cannot detect this deadlock.
	waitsForCaller func(gid string) bool
	conn           *client.Connection
	running, eager bool
}

func (w *watcher) disconnect() {
	w.conn.CloseAndWait()
	w.conn = nil
}

// finding is the result of a probe.
type finding int

const (
	probeFailed finding = iota
	backendBusy
	backendIdle
	backendGone
	statementCanceled
)

// watch calls fn, which uses s.conn. While fn waits for a lock, watch reports the holder, and ends
// the holder if it belongs to an earlier attempt. It also reports a wait for a standby. If it has
// canceled a statement to resolve a deadlock, it returns the result of explainDeadlock. If the connection
// is lost, it interrupts fn and returns errSilent. Calls may be nested.
func (s *session) watch(ctx context.Context, fn func() error) (err error) {
	w := &s.watcher
	if w.running {
		return fn()
	}
	w.running = true
	conn := s.conn // fn may replace it.
	probing, stop := context.WithCancel(ctx)
	done, result := make(chan struct{}), make(chan finding, 1)
	go func() { result <- s.probeUntil(probing, done) }()
	defer func() {
		close(done)
		// In a full pool, the probe waits for the connection of the watched transaction.
		timer := time.AfterFunc(probeInterval, stop)
		found := <-result
		timer.Stop()
		stop()
		w.running, w.eager = false, w.eager || found == statementCanceled
		if !w.eager {
			w.disconnect()
		}
		if found == statementCanceled && client.SQLState(err) == client.QueryCanceled {
			err = explainDeadlock(err, conn.ServerVersion())
		}
		if found == backendGone && err != nil {
			err = errSilent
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
func explainDeadlock(canceled error, serverVersion int) error {
	var lines []string
	if e, ok := errors.AsType[*pgconn.PgError](canceled); ok && e.Where != "" {
		lines = strings.Split(e.Where, "\n")
	}
	if serverVersion >= lockContextVersion && len(lines) > 0 {
		lines = lines[1:]
	}
	onlyWait := len(lines) == 1
	onlyWaitAndCopy := len(lines) == 2 && strings.Contains(lines[1], "COPY")
	if onlyWait || onlyWaitAndCopy {
		return errSameCheckpoint
	}
	return client.Fatalf("a trigger or a foreign key needs a row that another subtask has locked for the same checkpoint, so both would wait forever (%s); "+
		"use postgres.Sink, which writes a checkpoint in one transaction", printable.Head(strings.Join(lines, "; "), client.MaxDetail))
}

// probeUntil probes until done is closed. It returns early with backendGone if it has closed the
// connection, or with statementCanceled. It cancels only once, because a second signal could reach a
// later statement.
func (s *session) probeUntil(ctx context.Context, done <-chan struct{}) finding {
	interval := probeInterval
	if s.watcher.eager {
		interval = eagerProbeInterval
	}
	report := connector.NewRetry(ctx, "waiting for PostgreSQL")
	defer report.Succeeded()
	socket := s.conn.Socket
	calls, lastActive := socket.Calls.Load(), time.Now()
	for previous := backendBusy; ; interval = min(2*interval, probeInterval) {
		select {
		case <-done:
			return backendBusy
		case <-time.After(interval):
		}
		found, cause := s.probe(ctx)
		if n := socket.Calls.Load(); n != calls || !socket.Waits() || found == backendBusy {
			calls, lastActive = n, time.Now()
		}
		silence := time.Since(lastActive)
		goneTooLong := found == backendGone && silence >= goneLimit
		idleTooLong := found == backendIdle && silence >= idleLimit
		switch {
		case found == statementCanceled:
			return found
			// Two probes must agree, because the answer may be on its way during the first.
		case found == previous && (goneTooLong || idleTooLong):
			s.owner.Logger().Warn("closing a connection to PostgreSQL", "server", s.address, "cause", errSilent)
			_ = socket.Close() // The statement fails in any case.
			return backendGone
		case cause != nil:
			report.Failed(s.address, cause)
		default:
			report.Succeeded()
		}
		previous = found
	}
}

const probeQuery = `SELECT s.pid, coalesce(s.wait_event, ''),
	coalesce((SELECT p.gid FROM pg_locks l JOIN pg_prepared_xacts p ON p.transaction = l.transactionid
		WHERE l.pid = s.pid AND NOT l.granted LIMIT 1), ''),
	coalesce((SELECT string_agg(CASE b WHEN 0 THEN 'a prepared transaction (see pg_prepared_xacts)'
			ELSE format('server process %s (application %L)', b, a.application_name) END, ', ')
		FROM unnest(pg_blocking_pids(s.pid)) b LEFT JOIN pg_stat_activity a ON a.pid = b), '')
	FROM pg_stat_activity s WHERE s.application_name = $1 OR s.state = 'active' AND starts_with(s.query, '/* ' || $1)
	ORDER BY s.query_start DESC LIMIT 1`

// probe looks up the session's server process. The cause is the reason why the process waits, if it does.
func (s *session) probe(ctx context.Context) (_ finding, cause error) {
	w := &s.watcher
	failed := func(err error) (finding, error) {
		w.disconnect()
		return probeFailed, fmt.Errorf("a statement has not ended, and a second connection cannot find the cause: %w", err)
	}
	if w.conn == nil {
		var err error
		if w.conn, err = s.config.Dial(ctx, nil); err != nil {
			return failed(err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var pid int32
	var event, gid, holders string
	switch err := w.conn.QueryRow(ctx, probeQuery, s.name()).Scan(&pid, &event, &gid, &holders); {
	case errors.Is(err, pgx.ErrNoRows):
		return backendGone, nil
	case err != nil:
		return failed(err)
	case event == "ClientRead" || event == "ClientWrite":
		return backendIdle, nil
	case event == "SyncRep":
		return backendBusy, errStandbyWait
	case gid != "" && w.waitsForCaller != nil && w.waitsForCaller(gid):
		if _, err := w.conn.Exec(ctx, `SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE pid = $1 AND application_name = $2`, pid, s.name()); err != nil {
			return failed(err)
		}
		return statementCanceled, nil
	case gid != "":
		return backendBusy, fmt.Errorf("the prepared transaction %q holds a lock that the sink needs; if no job will commit it, end it with ROLLBACK PREPARED", gid)
	case holders == "":
		return backendBusy, nil
	}
	// A process of an earlier attempt may have connected after this session did.
	backends, _, err := otherBackends(ctx, w.conn)
	if err == nil {
		_, err = s.terminate(ctx, w.conn, slices.DeleteFunc(backends, func(b backend) bool { return !s.isStale(b) }))
	}
	if err != nil {
		return failed(err)
	}
	return backendBusy, fmt.Errorf("the sink waits for a lock of %s; end that transaction", holders)
}
