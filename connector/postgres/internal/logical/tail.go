package logical

import (
	"context"
	"sync"

	"github.com/jackc/pglogrepl"
)

// tail implements jobcontext.Tail for a Reader.
type tail struct {
	reader *Reader

	mu sync.Mutex
	// conn connects at the first call of End, and closed is true once the reader is closed.
	conn   Conn
	closed bool
}

// logEnd is a position after all committed transactions.
type logEnd pglogrepl.LSN

func (e logEnd) String() string {
	return "the log up to " + pglogrepl.LSN(e).String() + " and any table of the view that it reloads"
}

func (t *tail) End(ctx context.Context) (_ any, err error) {
	ctx, cancel := context.WithTimeout(ctx, shortTimeout)
	defer cancel()
	defer context.AfterFunc(t.reader.running, cancel)()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, context.Canceled
	}
	if t.conn.Connection == nil {
		err = t.connect(ctx)
	}
	var at pglogrepl.LSN
	if err == nil {
		at, err = t.conn.flushLog(ctx)
	}
	if err != nil {
		t.conn.disconnect()
	}
	return logEnd(at), err
}

// connect uses the job's context, which has the settings of the connection, until ctx ends.
func (t *tail) connect(ctx context.Context) error {
	job, cancel := context.WithCancel(t.reader.running)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return t.conn.connect(job)
}

func (t *tail) Reached(end any) bool {
	s := t.reader.current
	return s != nil && s.Log != nil && s.Log.At.LSN >= pglogrepl.LSN(end.(logEnd))
}

func (t *tail) Reloading(table string) bool {
	return t.reader.current.Log.Origin.Progress[table].isReloading()
}

func (t *tail) Settled() bool { return t.reader.current.isSettled() }

func (t *tail) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.conn.disconnect()
}

// isSettled reports whether the split is not within a transaction, and has no row that is newer than its position. s
// may be nil.
func (s *Split) isSettled() bool {
	if s == nil || s.Log == nil {
		return true
	}
	return s.Log.At.Commit == 0 && s.Log.At.LSN >= s.Log.At.Ahead
}
