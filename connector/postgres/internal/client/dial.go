package client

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

// Dialer opens the connections of one connector. It is safe for concurrent use.
type Dialer struct {
	// URL is a function so that printing a sink does not show the password.
	URL             func() string
	IgnoreJobConfig bool
	Password        func(context.Context) (string, error)
	// primary is the address of the last server that has accepted writes. It is tried first, so that
	// only one connection waits for the timeout of a server that has failed. It is nil until the first
	// login, and empty after a login to a standby.
	primary atomic.Pointer[string]
}

// Connection is a connection to a server or to a pooler.
type Connection struct {
	*pgx.Conn
	Socket  *Socket
	Address string
	// Pooled is true if other clients may use the server process between two transactions. A pooler
	// announces a process id of its own, because it has to route requests to cancel a statement.
	Pooled bool
	// Process is the server process that has run the first statement.
	Process uint32
	// Asynchronous is true if synchronous_commit is off outside the transactions of the sink.
	Asynchronous bool
	// Ignored holds the parameters of the connection string that have no effect.
	Ignored []string
}

// Settings reads the connection string and the files that it names. rotates is true if a later call
// may return another password.
func (d *Dialer) Settings(ctx context.Context) (config *pgx.ConnConfig, rotates bool, err error) {
	dsn, fromFile, err := d.ConnectionString(ctx)
	if err == nil {
		config, err = ParseConnectionString(dsn)
	}
	return config, fromFile || d.Password != nil || !hasFixedPassword(dsn), err
}

// Dial connects with the current credentials. onNotice may be nil.
func (d *Dialer) Dial(ctx context.Context, onNotice pgconn.NoticeHandler) (conn *Connection, err error) {
	config, rotates, err := d.Settings(ctx)
	if err == nil {
		config.OnNotice = onNotice
		conn, err = d.connect(ctx, config)
	}
	rejectedAfterRotation := rotates && HasClass(err, "28")
	if d.primary.Load() != nil && (config == nil || rejectedAfterRotation) {
		// A rotation does not change the server and the files at the same moment. The cause is not
		// wrapped, because it would end the job.
		return nil, errors.New(err.Error() + "; the job reads its credentials again for each try")
	}
	return conn, err
}

func (d *Dialer) connect(ctx context.Context, config *pgx.ConnConfig) (_ *Connection, err error) {
	if d.Password != nil {
		ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
		defer cancel()
		if config.Password, err = d.Password(ctx); err != nil {
			return nil, fmt.Errorf("the function of postgres.Password has failed: %w", err)
		}
	}
	if primary := d.primary.Load(); primary != nil {
		TryFirst(config, *primary)
	}
	lookUp := config.LookupFunc
	dial := config.DialFunc
	hostOf := map[string]string{}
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
		return &Socket{Conn: conn, dialed: address}, nil
	}
	ignored := takeIgnoredParameters(config)
	conn, err := pgx.ConnectConfig(ctx, config)
	if code := SQLState(err); code == UndefinedObject || code == InvalidParameterValue {
		// The server quotes the setting, which may be the end of an unquoted password.
		return nil, errInvalidURL
	}
	if err != nil {
		return nil, err
	}
	c := &Connection{Conn: conn, Socket: SocketOf(conn.PgConn()), Ignored: ignored}
	c.Address = c.Socket.dialed
	if ip, port, err := net.SplitHostPort(c.Address); err == nil {
		c.Address = net.JoinHostPort(hostOf[ip], port)
	}
	ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
	defer cancel()
	var readOnly bool
	err = conn.QueryRow(ctx, `SELECT pg_backend_pid(), current_setting('synchronous_commit') = 'off', current_setting('transaction_read_only')::bool`).
		Scan(&c.Process, &c.Asynchronous, &readOnly)
	if err != nil {
		c.CloseAndWait()
		return nil, fmt.Errorf("run the first statement, for which a pooler needs a free connection: %w", err)
	}
	c.Pooled = c.Process != conn.PgConn().PID()
	if readOnly {
		d.primary.Store(new(""))
	} else {
		d.primary.Store(new(c.Address))
	}
	return c, nil
}

// JoinAddress returns the address of a server, as Connection.Address has it.
func JoinAddress(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// servers lists the servers in the order of the tries. A server appears twice if TLS is optional.
func servers(c *pgx.ConnConfig) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

func setServers(c *pgx.ConnConfig, all []*pgconn.FallbackConfig) {
	c.Host = all[0].Host
	c.Port = all[0].Port
	c.TLSConfig = all[0].TLSConfig
	c.Fallbacks = all[1:]
}

// TryFirst moves the server with an address to the front of the servers in c.
func TryFirst(c *pgx.ConnConfig, address string) {
	all := servers(c)
	if i := slices.IndexFunc(all, func(s *pgconn.FallbackConfig) bool { return JoinAddress(s.Host, s.Port) == address }); i > 0 {
		setServers(c, slices.Concat(all[i:], all[:i]))
	}
}

// CloseAndWait closes the connection, which may be nil.
func (c *Connection) CloseAndWait() {
	if c != nil {
		ClosePgConn(c.PgConn())
	}
}

// ClosePgConn closes c, which may be nil, and waits a limited time for its cleanup.
func ClosePgConn(c *pgconn.PgConn) {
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

// Socket lets another goroutine see whether a connection waits for the network.
type Socket struct {
	net.Conn
	dialed string
	// Calls counts the reads and writes that have returned.
	Calls            atomic.Int64
	reading, writing atomic.Bool
	// Streaming is true while a COPY has more rows to send. The driver then reads, but no answer is due.
	Streaming atomic.Bool
	// Received counts the bytes that were read.
	Received atomic.Int64
	aborted  atomic.Pointer[error]
}

// SocketOf returns the socket of a connection that has the settings of a Connection.
func SocketOf(conn *pgconn.PgConn) *Socket {
	c := conn.Conn()
	if encrypted, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = encrypted.NetConn()
	}
	return c.(*Socket)
}

func (s *Socket) Read(p []byte) (int, error) {
	s.reading.Store(true)
	defer s.reading.Store(false)
	defer s.Calls.Add(1)
	n, err := s.Conn.Read(p)
	s.Received.Add(int64(n))
	return n, s.explain(err)
}

// Abort closes the socket. Reads and writes then fail with the cause.
func (s *Socket) Abort(cause error) {
	s.aborted.Store(&cause)
	_ = s.Close() // The connection is unusable in any case.
}

func (s *Socket) explain(err error) error {
	if cause := s.aborted.Load(); err != nil && cause != nil {
		return *cause
	}
	return err
}

// Write writes in pieces, so that a large message on a slow network shows progress.
func (s *Socket) Write(p []byte) (written int, _ error) {
	s.writing.Store(true)
	defer s.writing.Store(false)
	for piece := range slices.Chunk(p, 128<<10) {
		n, err := s.Conn.Write(piece)
		s.Calls.Add(1)
		written += n
		if err != nil {
			return written, s.explain(err)
		}
	}
	return written, nil
}

// Waits reports whether the connection is waiting for the network.
func (s *Socket) Waits() bool {
	if s.writing.Load() {
		return true
	}
	return s.reading.Load() && !s.Streaming.Load()
}

// The bounds of the pause before a connector tries an operation again.
const (
	MinRetryPause = 20 * time.Millisecond
	MaxRetryPause = 5 * time.Second
)

// ServerVersion returns the server's major version in the form of server_version_num.
func (c *Connection) ServerVersion() int {
	var major int
	_, _ = fmt.Sscanf(c.PgConn().ParameterStatus("server_version"), "%d", &major) // Each server reports its version.
	return major * 10000
}
