package logical

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

// This file holds what the reader of the log needs to run queries between its messages.

const (
	// keepAlivePeriod is well below wal_sender_timeout.
	keepAlivePeriod = time.Second
	// visibilityWait is how long the reader waits for a transaction of the log to become visible.
	visibilityWait = time.Second
)

var errInvisible = errors.New("a transaction of the log is not visible to queries yet; it may wait for a synchronous standby")

// streamServer implements logServer.
type streamServer struct {
	*logStream
	ctx context.Context
}

// query calls fn, which uses the connection for queries, and keeps the replication connection alive meanwhile.
func (s *logStream) query(ctx context.Context, fn func(context.Context) error) error {
	var sender sync.WaitGroup
	defer sender.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	sender.Go(func() {
		// The next read reports a lost connection.
		for backoff.Sleep(running, keepAlivePeriod) && s.sendStatus(0, false) == nil {
			continue
		}
	})
	return s.reader.conn.briefly(ctx, fn)
}

// visibility is the server's pg_snapshot.
type visibility struct {
	xmax    uint64
	running []uint64
}

// sees reports whether a recent transaction has ended. The log has only the lower half of its id.
func (v visibility) sees(transaction uint32) bool {
	return int32(transaction-uint32(v.xmax)) < 0 && !slices.ContainsFunc(v.running, func(id uint64) bool { return uint32(id) == transaction })
}

// awaitVisible waits at most visibilityWait until queries see some transactions of the log. A commit is in
// the log a moment before it is visible, and much longer if it waits for a standby.
func (s *logStream) awaitVisible(ctx context.Context, transactions []uint32) (v visibility, _ error) {
	for began, pause := time.Now(), time.Millisecond; ; pause *= 2 {
		err := s.reader.conn.QueryRow(ctx, `SELECT pg_snapshot_xmax(s)::text::bigint,
			array(SELECT pg_snapshot_xip(s)::text::bigint) FROM pg_current_snapshot() s`).Scan(&v.xmax, &v.running)
		if err != nil || time.Since(began) > visibilityWait || !slices.ContainsFunc(transactions, func(id uint32) bool { return !v.sees(id) }) {
			return v, err
		}
		backoff.Sleep(ctx, pause)
	}
}

// awaitTransaction returns nil once queries see the current transaction.
func (s *logStream) awaitTransaction(ctx context.Context) error {
	d := &s.decoder
	if s.visible == d.commit.LSN {
		return nil
	}
	v, err := s.awaitVisible(ctx, []uint32{d.transaction})
	if err == nil && !v.sees(d.transaction) {
		err = errInvisible
	}
	if err == nil {
		s.visible = d.commit.LSN
	}
	return err
}

// noteAhead follows a query whose rows the reader emits.
func (s *logStream) noteAhead(ctx context.Context) error {
	at, err := s.reader.conn.flushLog(ctx)
	s.decoder.at.Ahead = max(s.decoder.at.Ahead, at)
	return err
}

func (s streamServer) refreshCatalog() error {
	return s.query(s.ctx, func(ctx context.Context) error {
		if err := s.awaitTransaction(ctx); err != nil {
			return err
		}
		return s.checkCatalog(ctx)
	})
}

func (s streamServer) isPartition(relation uint32) (is bool, _ error) {
	err := s.query(s.ctx, func(ctx context.Context) error {
		if err := s.awaitTransaction(ctx); err != nil {
			return err
		}
		return s.reader.conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_class WHERE oid = $1::oid AND relispartition)`, relation).Scan(&is)
	})
	return is, err
}
