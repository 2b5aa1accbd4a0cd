package postgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const closeTimeout = 2 * time.Second

// dialer opens the connections of one connector. It is safe for concurrent use.
type dialer struct {
	// url is a function so that printing a sink does not show the password.
	url             func() string
	ignoreJobConfig bool
	password        func(context.Context) (string, error)
	// primary is the address of the last server that has accepted writes. It is tried first, so that
	// only one connection waits for the timeout of a server that has failed. It is nil until the first
	// login, and empty after a login to a standby.
	primary atomic.Pointer[string]
}

// connection is a connection to a server or to a pooler.
type connection struct {
	*pgx.Conn
	socket  *socket
	address string
	// pooled is true if other clients may use the server process between two transactions. A pooler
	// announces a process id of its own, because it has to route requests to cancel a statement.
	pooled bool
	// asynchronous is true if synchronous_commit is off outside the transactions of the sink.
	asynchronous bool
	// ignored holds the parameters of the connection string that have no effect.
	ignored []string
}

// settings reads the connection string and the files that it names. rotates is true if a later call
// may return another password.
func (d *dialer) settings(ctx context.Context) (config *pgx.ConnConfig, rotates bool, err error) {
	dsn, fromFile, err := d.connectionString(ctx)
	if err == nil {
		config, err = parseConnectionString(dsn)
	}
	return config, fromFile || d.password != nil || !hasFixedPassword(dsn), err
}

// dial connects with the current credentials. onNotice may be nil.
func (d *dialer) dial(ctx context.Context, onNotice pgconn.NoticeHandler) (conn *connection, err error) {
	config, rotates, err := d.settings(ctx)
	if err == nil {
		config.OnNotice = onNotice
		conn, err = d.connect(ctx, config)
	}
	if d.primary.Load() != nil && (config == nil || rotates && hasClass(err, "28")) {
		// A rotation does not change the server and the files at the same moment. The cause is not
		// wrapped, because it would end the job.
		return nil, errors.New(err.Error() + "; the job reads its credentials again for each try")
	}
	return conn, err
}

func (d *dialer) connect(ctx context.Context, config *pgx.ConnConfig) (_ *connection, err error) {
	if d.password != nil {
		ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
		defer cancel()
		if config.Password, err = d.password(ctx); err != nil {
			return nil, fmt.Errorf("the function of postgres.Password has failed: %w", err)
		}
	}
	if primary := d.primary.Load(); primary != nil {
		tryFirst(config, *primary)
	}
	lookUp, dial, hostOf := config.LookupFunc, config.DialFunc, map[string]string{}
	config.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		addresses, err := lookUp(ctx, host)
		for _, a := range addresses {
			hostOf[a] = host
		}
		return addresses, err
	}
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &socket{Conn: conn, dialed: address}, nil
	}
	ignored := takeIgnoredParameters(config)
	conn, err := pgx.ConnectConfig(ctx, config)
	if code := sqlState(err); code == undefinedObject || code == invalidParameterValue {
		// The server quotes the setting, which may be the end of an unquoted password.
		return nil, errInvalidURL
	}
	if err != nil {
		return nil, err
	}
	c := &connection{Conn: conn, socket: socketOf(conn), ignored: ignored}
	c.address = c.socket.dialed
	if ip, port, err := net.SplitHostPort(c.address); err == nil {
		c.address = net.JoinHostPort(hostOf[ip], port)
	}
	ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
	defer cancel()
	var readOnly bool
	err = conn.QueryRow(ctx, `SELECT pg_backend_pid() <> $1::bigint, current_setting('synchronous_commit') = 'off', current_setting('transaction_read_only')::bool`,
		conn.PgConn().PID()).Scan(&c.pooled, &c.asynchronous, &readOnly)
	if err != nil {
		c.close()
		return nil, fmt.Errorf("run the first statement, for which a pooler needs a free connection: %w", err)
	}
	if readOnly {
		d.primary.Store(new(""))
	} else {
		d.primary.Store(new(c.address))
	}
	return c, nil
}

func joinAddress(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// servers lists the servers in the order of the tries. A server appears twice if TLS is optional.
func servers(c *pgx.ConnConfig) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

func setServers(c *pgx.ConnConfig, all []*pgconn.FallbackConfig) {
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = all[0].Host, all[0].Port, all[0].TLSConfig, all[1:]
}

func tryFirst(c *pgx.ConnConfig, address string) {
	all := servers(c)
	if i := slices.IndexFunc(all, func(s *pgconn.FallbackConfig) bool { return joinAddress(s.Host, s.Port) == address }); i > 0 {
		setServers(c, slices.Concat(all[i:], all[:i]))
	}
}

// close closes the connection, which may be nil.
func (c *connection) close() {
	if c != nil {
		closePgConn(c.PgConn())
	}
}

func closePgConn(c *pgconn.PgConn) {
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = c.Close(ctx) // The socket is closed even after an error.
	select {
	case <-c.CleanupDone():
	case <-ctx.Done():
	}
}

// socket lets another goroutine see whether a connection waits for the network.
type socket struct {
	net.Conn
	dialed string
	// calls counts the reads and writes that have returned.
	calls            atomic.Int64
	reading, writing atomic.Bool
	// streaming is true while a COPY has more rows to send. The driver then reads, but no answer is due.
	streaming atomic.Bool
}

func socketOf(conn *pgx.Conn) *socket {
	c := conn.PgConn().Conn()
	if encrypted, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = encrypted.NetConn()
	}
	return c.(*socket)
}

func (s *socket) Read(p []byte) (int, error) {
	s.reading.Store(true)
	defer s.reading.Store(false)
	defer s.calls.Add(1)
	return s.Conn.Read(p)
}

// Write writes in pieces, so that a large message on a slow network shows progress.
func (s *socket) Write(p []byte) (written int, _ error) {
	s.writing.Store(true)
	defer s.writing.Store(false)
	for piece := range slices.Chunk(p, 128<<10) {
		n, err := s.Conn.Write(piece)
		s.calls.Add(1)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

func (s *socket) waits() bool { return s.writing.Load() || s.reading.Load() && !s.streaming.Load() }
