//go:build long

package tables

import (
	"context"
	"crypto/rand"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// views has the queries in SQL, with the key in the column k.
const views = `
CREATE TABLE orders (id bigint PRIMARY KEY, ref bigint, n bigint, text text);
CREATE TABLE customers (LIKE orders);
CREATE VIEW per_customer(k, id, ref, n) AS SELECT coalesce(ref, 0), count(*), sum(n), max(n) FROM orders GROUP BY 1;
CREATE VIEW want_on(k, id, ref, n, text) AS
	SELECT o.id, o.id, coalesce(c.ref, 0), o.n, o.text || c.text FROM orders o JOIN customers c ON o.ref = c.id;
CREATE VIEW want_left_on(k, id, ref, n, text) AS
	SELECT o.id, o.id, CASE WHEN c.id IS NULL THEN -1 ELSE coalesce(c.ref, 0) END, o.n, concat(o.text, c.text)
	FROM orders o LEFT JOIN customers c ON o.ref = c.id WHERE o.n >= 300;
CREATE VIEW want_self(k, id, ref, n, text) AS
	SELECT o.id, o.id, coalesce(p.ref, 0), o.n, o.text || p.text FROM orders o JOIN orders p ON o.ref = p.id;
CREATE VIEW want_key(k, id, ref, n, text) AS
	SELECT k, p.id, coalesce(c.ref, 0), p.n, c.text FROM per_customer p JOIN customers c ON k = c.id;
CREATE VIEW want_left(k, id, ref, n, text) AS
	SELECT c.id, c.id, coalesce(p.ref, -1), c.n, c.text FROM customers c LEFT JOIN per_customer p ON k = c.id;
CREATE VIEW want_revenue(k, id, ref, n, text) AS SELECT ref, count(*), sum(n), max(n), '' FROM want_on GROUP BY ref;
CREATE VIEW want_texts(k, id, ref, n, text) AS
	SELECT ref, min(id), ref, (array_agg(n ORDER BY id))[1], string_agg(text, '' ORDER BY id) FROM want_left_on GROUP BY ref;
CREATE VIEW want_outer(k, id, ref, n, text) AS
	SELECT coalesce(k, c.id), coalesce(p.id, -1), CASE WHEN c.id IS NULL THEN -1 ELSE coalesce(c.ref, 0) END, coalesce(p.n, 0), concat(c.text)
	FROM (SELECT * FROM per_customer WHERE n >= 300) p FULL JOIN customers c ON k = c.id;
CREATE VIEW parts(ref, n) AS
	SELECT coalesce(ref, 0) + i % 3, max(n + i) FROM orders, generate_series(0, n % 5 - 1) i GROUP BY id, 1;
CREATE VIEW want_part_totals(k, id, ref, n, text) AS SELECT ref, count(*), sum(n), max(n), '' FROM parts GROUP BY ref;
CREATE VIEW want_distinct(k, id, ref, n, text) AS
	SELECT coalesce(ref, 0), count(DISTINCT text), count(DISTINCT n % 50), max(n), '' FROM orders GROUP BY 1;
CREATE VIEW want_lists(k, id, ref, n, text) AS
	SELECT coalesce(ref, 0), 0, 0, 0, string_agg(text, ' ' ORDER BY id) FROM orders GROUP BY 1`

// server is a schema of its own on the real server. As an observer, it compares the tables that the
// job has written with the views.
type server struct {
	t    *testing.T
	url  string
	conn *pgx.Conn
}

func newServer(t *testing.T, setup string) *server {
	dir := os.Getenv("WEIR_POSTGRES")
	if dir == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	url, err := os.ReadFile(filepath.Join(dir, "url"))
	expect.NoError(t, err)
	schema := "tables_" + strings.ToLower(rand.Text())
	s := &server{t: t, url: strings.TrimSpace(string(url)) + "&search_path=" + schema}
	s.conn, err = pgx.Connect(t.Context(), s.url)
	expect.NoError(t, err)
	s.exec("CREATE SCHEMA " + schema + ";" + setup)
	t.Cleanup(func() {
		s.exec("DROP SCHEMA " + schema + " CASCADE")
		expect.NoError(t, s.conn.Close(context.WithoutCancel(t.Context())))
	})
	return s
}

func (s *server) exec(sql string, args ...any) {
	_, err := s.conn.Exec(context.WithoutCancel(s.t.Context()), sql, args...)
	expect.NoError(s.t, err)
}

// dropSlots spares the job of the next test the wait before it replaces the slot.
func (s *server) dropSlots() {
	const slot = " FROM pg_replication_slots WHERE starts_with(slot_name, 'weir_test_db_')"
	s.exec("SELECT pg_terminate_backend(active_pid, 60000)" + slot)
	s.exec("SELECT pg_drop_replication_slot(slot_name)" + slot)
}

func (s *server) content(table string) (text string) {
	expect.NoError(s.t, s.conn.QueryRow(s.t.Context(), "SELECT coalesce(string_agg(r::text, ' ' ORDER BY r::text), '') FROM "+table+" r").Scan(&text))
	return text
}

func (s *server) Attach(name string, t items) {
	s.exec("CREATE TABLE IF NOT EXISTS got_" + name + " (k bigint PRIMARY KEY, id bigint NOT NULL, ref bigint, n bigint, text text)")
	table.To(t, name+"-out", postgres.TableSink[int64, item]("got_"+name, postgres.URL(s.url)))
}

func (*server) RollBack() {}

// Check waits for the commits, which follow the checkpoint.
func (s *server) Check(d tabletest.Database) {
	for name, r := range map[string]rows{"orders": d.Orders, "customers": d.Customers} {
		s.exec("DELETE FROM " + name)
		s.exec("INSERT INTO "+name+` SELECT "ID", nullif("Ref", 0), "N", "Text"
			FROM json_to_recordset($1) r("ID" bigint, "Ref" bigint, "N" bigint, "Text" text)`, slices.AppendSeq([]item{}, maps.Values(r)))
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()
	for name := range d.Results() {
		for want := s.content("want_" + name); s.content("got_"+name) != want; {
			if !backoff.Sleep(ctx, 5*time.Millisecond) {
				s.t.Fatalf("%s:\ngot  %s\nwant %s", name, s.content("got_"+name), want)
			}
		}
	}
}

func TestRealEveryCheckpointEqualsPostgreSQL(t *testing.T) {
	tabletest.RunHistories(t, *seeds, func(t *testing.T) tabletest.Observer { return newServer(t, views) })
}

func TestRealTableSinkNeedsTheKeyOfTheTable(t *testing.T) {
	type key struct {
		Tenant string
		ID     int64
	}
	s := newServer(t, `CREATE TABLE pair (tenant text, id bigint, ref bigint, n bigint, text text, PRIMARY KEY (id, tenant));
		CREATE TABLE single (LIKE pair, PRIMARY KEY (id)); CREATE TABLE keyless (LIKE pair)`)
	write := func(name string) error {
		return runner.Run(t.Context(), name, func(j *stream.Job) {
			j.Checkpoints(checkpoint.Options{Dir: t.TempDir(), Interval: time.Second})
			in := []table.Upsert[key, item]{{Key: key{"a", 1}, Value: &item{}}, {Key: key{"b", 1}, Value: &item{ID: 9, Text: "x"}}, {Key: key{"a", 1}}}
			stream.To(stream.FromSlice(j, "in", in), "out", postgres.TableSink[key, item](name, postgres.URL(s.url)))
		})
	}
	expect.NoError(t, write("pair"))
	if s.content("pair") != "(b,1,0,0,x)" {
		t.Errorf("the table has %s", s.content("pair"))
	}
	expect.Error(t, write("single"), `the table's key is ("id")`)
	expect.Error(t, write("keyless"), "has no primary key")
}
