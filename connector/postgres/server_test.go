//go:build long

package postgres

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// testDB is an empty schema on a real server.
type testDB struct {
	t *testing.T
	// url has the schema as its search path.
	url, schema string
	conn        *pgx.Conn
}

func serverDir(t *testing.T) string {
	dir := os.Getenv("WEIR_POSTGRES")
	if dir == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	return dir
}

func newDB(t *testing.T, setup string) *testDB { return newDBOn(t, serverDir(t), setup) }

func newDBOn(t *testing.T, dir, setup string) *testDB {
	t.Helper()
	url, err := os.ReadFile(filepath.Join(dir, "url"))
	expect.NoError(t, err)
	db := &testDB{t: t, schema: "test_" + strings.ToLower(rand.Text()[:12])}
	db.url = strings.TrimSpace(string(url)) + "&search_path=" + db.schema
	db.conn = db.connect()
	db.exec("CREATE SCHEMA " + db.schema + "; " + setup)
	t.Cleanup(func() {
		// The suite leaves prepared transactions of fenced attempts, whose locks would block the drop.
		for _, gid := range db.prepared() {
			db.exec("ROLLBACK PREPARED '" + gid + "'")
		}
		defer closeConn(db.conn)
		db.exec("DROP SCHEMA " + db.schema + " CASCADE")
	})
	return db
}

func (db *testDB) context() context.Context { return context.WithoutCancel(db.t.Context()) }

func (db *testDB) connect() *pgx.Conn {
	conn, err := pgx.Connect(db.context(), db.url)
	expect.NoError(db.t, err)
	return conn
}

func closeConn(conn *pgx.Conn) { (&client.Connection{Conn: conn}).CloseAndWait() }

func (db *testDB) exec(sql string) {
	db.t.Helper()
	_, err := db.conn.Exec(db.context(), sql)
	expect.NoError(db.t, err)
}

func (db *testDB) texts(sql string) []string {
	db.t.Helper()
	rows, _ := db.conn.Query(db.context(), sql, pgx.QueryExecModeSimpleProtocol)
	texts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	expect.NoError(db.t, err)
	return texts
}

func (db *testDB) expect(sql string, want ...string) {
	db.t.Helper()
	if got := db.texts(sql); !slices.Equal(got, want) {
		db.t.Errorf("%s:\n got %q\nwant %q", sql, got, want)
	}
}

// prepared returns the prepared transactions that hold locks in the schema.
func (db *testDB) prepared() []string {
	return db.texts(`SELECT DISTINCT p.gid FROM pg_prepared_xacts p JOIN pg_locks x ON x.transactionid = p.transaction AND x.granted
		JOIN pg_locks l ON l.virtualtransaction = x.virtualtransaction JOIN pg_class c ON c.oid = l.relation
		WHERE c.relnamespace = '` + db.schema + `'::regnamespace ORDER BY 1`)
}

// privateServer is a server that a test may stop.
type privateServer struct {
	t   *testing.T
	dir string
}

func freePort(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	expect.NoError(t, listener.Close())
	return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
}

func newPrivateServer(t *testing.T) *privateServer {
	serverDir(t)
	s := &privateServer{t, t.TempDir()}
	s.run("start", freePort(t))
	t.Cleanup(func() { s.run("remove") })
	return s
}

func (s *privateServer) run(command string, args ...string) {
	s.t.Helper()
	if output, err := exec.Command("../../scripts/postgres/postgres.sh", append([]string{command, s.dir}, args...)...).CombinedOutput(); err != nil {
		s.t.Fatalf("postgres.sh %s: %v\n%s", command, err, output)
	}
}

// restart restarts the server and reconnects db.
func (s *privateServer) restart(db *testDB) {
	s.run("restart")
	closeConn(db.conn)
	db.conn = db.connect()
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !condition() {
		if !backoff.Sleep(ctx, 10*time.Millisecond) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// job holds what the attempts of one job share.
type job struct {
	t       *testing.T
	base    connectortest.Context
	monitor *health.Monitor
	// checkpoint is the id of the last checkpoint.
	checkpoint int64
}

// recordWarnings returns a function that checks that a later attempt has logged a warning with each part.
func (j *job) recordWarnings() (want func(parts ...string)) {
	var log strings.Builder
	j.base.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return func(parts ...string) {
		j.t.Helper()
		for _, part := range parts {
			if !strings.Contains(log.String(), part) {
				j.t.Errorf("the warnings lack %q: %s", part, &log)
			}
		}
	}
}

func newJob(t *testing.T) *job {
	monitor := health.NewMonitor(slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithTimeout(health.NewContext(t.Context(), monitor), 2*time.Minute)
	t.Cleanup(cancel)
	return &job{t: t, monitor: monitor, base: connectortest.Context{Ctx: ctx, LineageID: rand.Text(), Storage: connectortest.NewStorage()}}
}

func (j *job) context(subtask, parallelism int) *connectortest.Context {
	return &connectortest.Context{
		Ctx: j.base.Ctx, Log: j.base.Log, JobName: "job", LineageID: j.base.LineageID, AttemptNumber: j.base.AttemptNumber, Storage: j.base.Storage,
		OperatorID: strings.Repeat("a long id'", 30), SubtaskIndex: subtask, SubtaskCount: parallelism, FirstCheckpointID: j.checkpoint + 1,
	}
}

func (j *job) awaitProblem(part string) {
	j.t.Helper()
	await(j.t, "a problem with "+part, func() bool {
		return slices.ContainsFunc(j.monitor.Problems(), func(p health.Problem) bool { return strings.Contains(p.Cause, part) })
	})
}

// attempt drives a writer and the committer of a sink.
type attempt[T, C any] struct {
	*job
	ctx       *connectortest.Context
	writer    connector.Writer[T, C]
	committer connector.Committer[C]
}

// start begins the next attempt as the engine does.
func start[T, C any](j *job, sink connector.Sink[T, C], restored ...C) (_ *attempt[T, C], err error) {
	j.base.AttemptNumber++
	a := &attempt[T, C]{job: j, ctx: j.context(0, 1)}
	if a.committer, err = sink.NewCommitter(a.ctx); err != nil {
		return nil, err
	}
	if a.committer != nil {
		j.t.Cleanup(func() { expect.NoError(j.t, a.committer.Close()) })
		if err := a.commit(restored); err != nil {
			return nil, err
		}
		if err := a.committer.Sweep(a.ctx.Ctx, func() error { return nil }); err != nil {
			return nil, err
		}
	}
	if a.writer, err = sink.NewWriter(a.ctx); err != nil {
		return nil, err
	}
	j.t.Cleanup(func() { expect.NoError(j.t, a.writer.Close()) })
	return a, nil
}

func mustStart[T, C any](j *job, sink connector.Sink[T, C], restored ...C) *attempt[T, C] {
	j.t.Helper()
	a, err := start(j, sink, restored...)
	expect.NoError(j.t, err)
	return a
}

// send writes and flushes records whose event times are 1 s, 2 s and so on.
func (a *attempt[T, C]) send(records ...T) error {
	times := make([]int64, len(records))
	for i := range times {
		times[i] = int64(i+1) * 1000
	}
	if err := a.writer.Write(records, times); err != nil {
		return err
	}
	return a.writer.Flush(a.ctx.Ctx)
}

func (a *attempt[T, C]) prepare(records ...T) ([]C, error) {
	if err := a.send(records...); err != nil {
		return nil, err
	}
	a.checkpoint++
	return a.writer.PreCommit(a.checkpoint)
}

func (a *attempt[T, C]) mustPrepare(records ...T) []C {
	a.t.Helper()
	committables, err := a.prepare(records...)
	expect.NoError(a.t, err)
	return committables
}

func (a *attempt[T, C]) commit(committables []C) error {
	if len(committables) == 0 {
		return nil
	}
	return a.committer.Commit(a.ctx.Ctx, committables)
}

func (a *attempt[T, C]) write(records ...T) error {
	committables, err := a.prepare(records...)
	if err != nil {
		return err
	}
	return a.commit(committables)
}

func (a *attempt[T, C]) counter(name string) int64 { return a.ctx.Counter(name) }

// anyAttempt is an attempt of a sink in any mode.
type anyAttempt[T any] interface {
	// write writes records and completes a checkpoint.
	write(records ...T) error
	counter(name string) int64
}

func startIn[T any](m mode, j *job, table string, opts ...Option) (anyAttempt[T], error) {
	switch m {
	case writeAheadMode:
		return start(j, Sink[T](table, opts...))
	case upsertMode:
		return start(j, UpsertSink[T](table, opts...))
	}
	return start(j, TwoPhaseSink[T](table, opts...))
}

func mustStartIn[T any](m mode, j *job, table string, opts ...Option) anyAttempt[T] {
	j.t.Helper()
	a, err := startIn[T](m, j, table, opts...)
	expect.NoError(j.t, err)
	return a
}

func eachMode(t *testing.T, test func(t *testing.T, m mode)) {
	t.Parallel()
	for _, m := range []mode{writeAheadMode, upsertMode, twoPhaseMode} {
		t.Run(strings.TrimPrefix(string(m), "postgres."), func(t *testing.T) {
			t.Parallel()
			test(t, m)
		})
	}
}

// inBackground runs fn on a goroutine. The result waits for fn and returns its error.
func inBackground(fn func() error) func() error {
	result := make(chan error, 1)
	go func() { result <- fn() }()
	return func() error { return <-result }
}

const (
	itemsTable = "CREATE TABLE items (id int PRIMARY KEY, name text CHECK (name <> 'bad'))"
	itemIDs    = "SELECT id::text FROM items ORDER BY items.id"
)

func items(ids ...int) []item {
	records := make([]item, len(ids))
	for i, id := range ids {
		records[i] = item{id, fmt.Sprint("item ", id)}
	}
	return records
}
