//go:build long

package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// newPooledDB creates a database with the table items, and with a pool of its own in PgBouncer. The url of
// the result leads to the pool, and its connection directly to the server.
func newPooledDB(t *testing.T) *testDB {
	admin := newDB(t, "")
	url, err := os.ReadFile(filepath.Join(serverDir(t), "pool-url"))
	if os.IsNotExist(err) {
		t.Skip("the server has no pooler: run postgres.sh pool")
	}
	expect.NoError(t, err)
	admin.exec("CREATE DATABASE " + admin.schema + " TEMPLATE template0")
	admin.exec(fmt.Sprintf("ALTER DATABASE %[1]s SET statement_timeout = '1h'; ALTER DATABASE %[1]s SET synchronous_commit = off", admin.schema))
	t.Cleanup(func() { admin.exec("DROP DATABASE " + admin.schema + " WITH (FORCE)") })
	db := &testDB{t: t, url: admin.url + "&search_path=public&dbname=" + admin.schema, schema: "public"}
	db.conn = db.connect()
	t.Cleanup(func() { closeConn(db.conn) })
	db.exec(itemsTable)
	db.url = strings.TrimSpace(string(url)) + "&default_query_exec_mode=exec&dbname=" + admin.schema
	return db
}

// client runs statements on a new connection, which stays open.
func (db *testDB) client(sql string) *pgx.Conn {
	conn := db.connect()
	db.t.Cleanup(func() { closeConn(conn) })
	_, err := conn.Exec(db.context(), sql)
	expect.NoError(db.t, err)
	return conn
}

func TestRealPooler(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db, j := newPooledDB(t), newJob(t)
		paused := mustStartIn[item](m, j, "items", URL(db.url))
		expect.NoError(t, paused.write(items(1)...))

		// The pool hands out the process that was used last.
		neighbor := db.client("BEGIN; INSERT INTO items VALUES (-1)")
		var settings string
		expect.NoError(t, neighbor.QueryRow(t.Context(), `SELECT concat_ws('|', current_setting('application_name'), current_setting('statement_timeout'),
			current_setting('synchronous_commit'))`).Scan(&settings))
		if settings != "|1h|off" {
			t.Errorf("another client has the settings %s", settings)
		}
		s, _, err := newConfig(m, reflect.TypeFor[item](), "items", []Option{URL(db.url)}).open(t.Context(), j.context(0, 1), false)
		expect.NoError(t, err)
		defer s.close()
		expect.NoError(t, s.begin(t.Context()))
		_, err = s.exec(t.Context(), "INSERT INTO items VALUES (3)")
		expect.NoError(t, err)

		wantWarnings := j.recordWarnings()
		a := mustStartIn[item](m, j, "items", URL(db.url))
		wantWarnings("ended a server process of the pool")
		if s.conn.Ping(t.Context()) == nil {
			t.Error("a transaction of the earlier attempt has survived")
		}
		expect.NoError(t, a.write(items(2, 3)...))
		// The engine publishes nothing for a fenced write-ahead sink.
		if m != writeAheadMode {
			if err := paused.write(item{2, "old"}); !errors.Is(err, errFenced) {
				t.Errorf("the earlier attempt gets %v", err)
			}
		}
		_, err = neighbor.Exec(t.Context(), "ROLLBACK")
		expect.NoError(t, err)

		db.exec("SET application_name = 'migration'; BEGIN; LOCK items")
		wait := inBackground(func() error { return a.write(items(4)...) })
		j.awaitProblem("application 'migration'")
		db.exec("COMMIT")
		expect.NoError(t, wait())
		db.expect("SELECT name FROM items ORDER BY id", "item 1", "item 2", "item 3", "item 4")
	})
}

// Release 62153cb leaves its name in the pool, where any client may inherit it.
func TestRealClientWithAnInheritedNameSurvives(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db, j := newPooledDB(t), newJob(t)
		for _, url := range []string{db.url, db.conn.Config().ConnString()} {
			wantWarnings := j.recordWarnings()
			client := db.client("SET application_name = '" + applicationName(j.base.LineageID, 0, "RELEASED") + "'; BEGIN; INSERT INTO items VALUES (1)")
			mustStartIn[item](m, j, "items", URL(url))
			_, err := client.Exec(t.Context(), "ROLLBACK")
			expect.NoError(t, err)
			wantWarnings("62153cb")
		}
	})
}

func TestRealPoolerKeepsPreparedTransactions(t *testing.T) {
	t.Parallel()
	db, j := newPooledDB(t), newJob(t)
	direct := mustStart(j, TwoPhaseSink[item]("items", URL(db.conn.Config().ConnString())))
	restored := direct.mustPrepare(items(1)...)
	direct.mustPrepare(items(2)...)
	sink := TwoPhaseSink[item]("items", URL(db.url), DeadLetterTable("dead"))
	a := mustStart(j, sink, restored...)

	other, err := sink.NewWriter(j.context(1, 2))
	expect.NoError(t, err)
	defer other.Close()
	pending := a.mustPrepare(items(3)...)
	expect.NoError(t, other.Write(items(3, 4), make([]int64, 2)))
	more, err := other.PreCommit(j.checkpoint)
	expect.NoError(t, err)
	expect.NoError(t, a.commit(append(pending, more...)))
	db.expect(itemIDs, "1", "3", "4")
	db.expect("SELECT key FROM dead", "3")
	db.expect("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()")
}

func TestRealMoveToAndFromAPoolerFences(t *testing.T) {
	t.Parallel()
	db := newPooledDB(t)
	direct := db.conn.Config().ConnString()
	for _, m := range []mode{upsertMode, twoPhaseMode} {
		for i, urls := range [][2]string{{direct, db.url}, {db.url, direct}} {
			j := newJob(t)
			paused := mustStartIn[item](m, j, "items", URL(urls[0]))
			expect.NoError(t, mustStartIn[item](m, j, "items", URL(urls[1])).write(items(1)...))
			if err := paused.write(item{1, "old"}); !errors.Is(err, errFenced) {
				t.Errorf("%s, move %d: the earlier attempt gets %v", m, i, err)
			}
			db.expect("DELETE FROM items RETURNING name", "item 1")
		}
	}
}
