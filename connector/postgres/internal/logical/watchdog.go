package logical

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// No statement and no message of the source has a time limit. A connection counts as lost only if no byte
// arrives on it, and the server does not show that its process is working.

const (
	// The watchdog looks at a connection lostLooks times within the source's Patience. From slowLooks
	// silent looks on, it asks the server and reports the wait.
	lostLooks, slowLooks = 9, 4
	// shortTimeout limits the few statements that run without a watchdog.
	shortTimeout = 20 * time.Second
	probeTimeout = 5 * time.Second
)

var (
	errNoAnswer = errors.New("the server does not answer")
	errBusy     = errors.New("the server has sent nothing for a while, but its process is still working or waiting for a lock, as when it decodes the rewrite of a large table")
)

// watchdog ends a lost connection.
type watchdog struct {
	socket   *client.Socket
	address  string
	patience time.Duration
	// isBusy reports whether the server is known to work for the connection.
	isBusy func(context.Context) bool
}

// start runs the watchdog until stop is called.
func (w watchdog) start(ctx context.Context) (stop func()) {
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	running.Go(func() { w.run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (w watchdog) run(ctx context.Context) {
	report := connector.NewRetry(ctx, "waiting for PostgreSQL")
	defer report.Succeeded()
	looks := time.NewTicker(w.patience / lostLooks)
	defer looks.Stop()
	for silent, received := 0, w.socket.Received.Load(); ; {
		select {
		case <-ctx.Done():
			return
		case <-looks.C:
		}
		// The time in which the source does not read, as under back-pressure, is no silence of the server.
		if w.socket.Waits() {
			silent++
		}
		busy := silent >= slowLooks && w.socket.Received.Load() == received && w.isBusy(ctx)
		switch now := w.socket.Received.Load(); {
		case now != received:
			silent, received = 0, now
			report.Succeeded()
		case busy:
			silent = slowLooks
			report.Failed(w.address, errBusy)
		case silent >= lostLooks && ctx.Err() == nil:
			w.socket.Abort(errNoAnswer)
			return
		case silent >= slowLooks:
			report.Failed(w.address, errNoAnswer)
		}
	}
}

// watch starts the watchdog of a connection to the server of c, which a server process serves.
func (c *Conn) watch(ctx context.Context, socket *client.Socket, process uint32) (stop func()) {
	source, name := c.source, c.name
	return watchdog{socket, c.Address, source.Patience, func(ctx context.Context) (busy bool) {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		conn, err := source.Dial(ctx, nil)
		if err != nil {
			return false
		}
		defer conn.CloseAndWait()
		// The name rules out a process with the same id on another server. A process whose wait event
		// has one of the two types waits for its client, or for more log.
		err = conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1 AND starts_with(application_name, $2)
			AND state IS NOT NULL AND coalesce(wait_event_type, '') NOT IN ('Client', 'Activity'))`, process, name.String()).Scan(&busy)
		return busy && err == nil
	}}.start(ctx)
}
