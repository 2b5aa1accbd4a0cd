//go:build long

package postgres

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

// openSession runs statements on a new connection, which lasts until the end of the test.
func openSession(t *testing.T, url, sql string) *testDB {
	db := &testDB{t: t, url: url}
	db.conn = db.connect()
	t.Cleanup(func() { closeConn(db.conn) })
	db.exec(sql)
	return db
}

// useOrdinaryRole gives the job a role that owns no table and may not read the statistics of other roles.
// The job must have created its publication before.
func (f *follower) useOrdinaryRole() {
	f.exec(fmt.Sprintf(`CREATE ROLE %s REPLICATION LOGIN PASSWORD 'weir-secret'; GRANT USAGE ON SCHEMA %[1]s TO %[1]s;
		GRANT SELECT ON ALL TABLES IN SCHEMA %[1]s TO %[1]s`, f.schema))
	f.t.Cleanup(func() { f.exec(fmt.Sprintf("DROP OWNED BY %s; DROP ROLE %[1]s", f.schema)) })
	f.settings.URL = func() string { return f.url + "&user=" + f.schema }
}

func TestRealSourceReloadIgnoresUnrelatedTransactions(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems+"; CREATE TABLE batch (n int)"))
	f.start().wantLoaded().stop()
	f.useOrdinaryRole()
	f.exec("DROP TABLE low")
	openSession(t, strings.Replace(f.url, "/postgres?", "/template1?", 1), "BEGIN; CREATE TABLE public.unrelated ()")
	openSession(t, f.url, "BEGIN; INSERT INTO batch VALUES (1)")
	openSession(t, f.url, "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM items FOR SHARE")
	openSession(t, f.url, "BEGIN; SAVEPOINT s; INSERT INTO items VALUES (19, ''); ROLLBACK TO s")
	f.start().apply("")
	expect.NoError(t, f.view.Sync(t.Context()))
}

// The publication omits each update, so only a reload that waits for its transaction can find it.
func TestRealSlowSourceReloadWaitsForEachKindOfWriter(t *testing.T) {
	t.Parallel()
	const update = "UPDATE high SET name = 'unpublished' WHERE id = 11"
	for _, c := range []struct {
		name, setup, write, commit string
		restarts                   bool
	}{
		{name: "partition", write: update, commit: "COMMIT"},
		{name: "subtransactions", write: strings.Repeat("SAVEPOINT s; "+update+"; RELEASE s; ", 70) + "SAVEPOINT s; " + update, commit: "COMMIT"},
		{name: "prepared", write: update + "; PREPARE TRANSACTION 'p'", commit: "COMMIT PREPARED 'p'"},
		{name: "recovered", write: "SAVEPOINT s; " + update + "; PREPARE TRANSACTION 'p'", commit: "COMMIT PREPARED 'p'", restarts: true},
		{name: "hidden locks", setup: "REVOKE SELECT ON pg_locks FROM PUBLIC", write: update, commit: "COMMIT"},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := newPrivateServer(t)
			f := newFollower(newDBOn(t, server.dir, partitionedItems+"; "+c.setup))
			f.start().wantLoaded().stop()
			f.useOrdinaryRole()
			alter := "ALTER PUBLICATION " + f.slots()[0].Name
			f.exec(alter + " SET (publish = 'insert')")
			writer := openSession(t, f.url, "BEGIN")
			id := writer.texts("SELECT pg_current_xact_id()::text")[0]
			writer.exec(c.write)
			f.exec(alter + " SET (publish = 'insert, update, delete, truncate')")
			if c.restarts {
				server.restart(f.testDB)
				writer = f.testDB
			}
			f.start().awaitProblem("look for " + id)
			writer.exec(c.commit)
			expect.NoError(t, f.view.Sync(t.Context()))
			f.wantLoaded()
		})
	}
}

func TestRealSourceSyncWaitsOnlyForTheReloadsOfItsTables(t *testing.T) {
	f := newFollower(newDB(t, followedItems+`; CREATE TABLE more (LIKE items INCLUDING ALL); CREATE TABLE quiet (LIKE items INCLUDING ALL);
		INSERT INTO more VALUES (1, 'old')`))
	direct, derived := tables.NewView[int, item](), tables.NewView[int, item]()
	f.extend = func(db *Database) {
		more := Table[int, item](db, "more")
		tables.Serve(more, "direct", direct)
		changes := stream.Union(tables.Changes(Table[int, item](db, "quiet"), "quiet-changes"), tables.Changes(more, "more-changes"))
		rows := stream.Map(changes, func(c tables.Change[int, item]) item { return *c.New })
		tables.Serve(tables.Latest(stream.KeyBy(rows, func(i item) int { return i.ID }), "latest"), "derived", derived)
	}
	f.start().wantLoaded().stop()
	f.exec("ALTER TABLE more ALTER name TYPE text USING 'new'")
	writer := openSession(t, f.url, "BEGIN; INSERT INTO more VALUES (2, '')")
	log := f.recordLog()
	f.start()
	await(t, "the reload", func() bool { return log.count("reloading table") > 0 })
	f.exec("INSERT INTO items VALUES (20, 'synced')")
	expect.NoError(t, f.view.Sync(t.Context()))
	f.wantLoaded()
	views := []*tables.View[int, item]{direct, derived}
	for _, view := range views {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		expect.ErrorIs(t, view.Sync(ctx), context.DeadlineExceeded)
		cancel()
	}
	writer.exec("COMMIT")
	for _, view := range views {
		expect.NoError(t, view.Sync(t.Context()))
		if row, _, err := view.Get(t.Context(), 1); err != nil || row.Name != "new" {
			t.Errorf("the row is %v (error: %v)", row, err)
		}
	}
}
