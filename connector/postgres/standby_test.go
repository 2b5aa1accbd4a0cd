//go:build long

package postgres

import (
	"context"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRealCommitIsNotTrustedWithoutStandby(t *testing.T) {
	t.Parallel()
	db := newDBOn(t, newPrivateServer(t).dir, itemsTable+"; SET synchronous_commit = local")
	testAbsentStandby(t, db, Sink[item]("items", URL(db.url)))
	db.exec("TRUNCATE items")
	testAbsentStandby(t, db, TwoPhaseSink[item]("items", URL(db.url)))
}

func testAbsentStandby[C any](t *testing.T, db *testDB, sink connector.Sink[item, C]) {
	const waiting = " FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name LIKE 'weir:%'"
	setStandby := func(name string) {
		db.exec("ALTER SYSTEM SET synchronous_standby_names = '" + name + "'")
		db.exec("SELECT pg_reload_conf()")
	}
	// awaitWait returns when a statement other than previous waits. It fails if the call ends first.
	awaitWait := func(previous string, ended <-chan error) (statement string) {
		await(t, "a wait for the standby", func() bool {
			if len(ended) > 0 {
				t.Fatalf("the commit was trusted without the standby: %v", <-ended)
			}
			for _, statement = range db.texts("SELECT concat_ws(' ', pid, query_start)" + waiting) {
				if statement != previous {
					return true
				}
			}
			return false
		})
		return statement
	}
	j := newJob(t)
	a := mustStart(j, sink)
	pending := a.mustPrepare(items(1)...)
	setStandby("absent")
	// The setting takes effect asynchronously. A commit that waits proves that it is in effect.
	probe := db.connect()
	defer closeConn(probe)
	probing, stop := context.WithCancel(t.Context())
	probed := inBackground(func() (err error) {
		for err == nil {
			_, err = probe.Exec(probing, "CREATE TABLE probe (); DROP TABLE probe")
		}
		return nil
	})
	await(t, "the setting", func() bool { return len(db.texts("SELECT '' FROM pg_stat_activity WHERE wait_event = 'SyncRep'")) > 0 })
	stop()
	expect.NoError(t, probed())

	ctx, cancel := context.WithCancel(a.ctx.Ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- a.committer.Commit(ctx, pending) }()
	statement := awaitWait("", ended)
	j.awaitProblem("waits for a synchronous standby")

	// The server answers a canceled wait with a warning and success.
	db.exec("SELECT pg_cancel_backend(pid)" + waiting)
	statement = awaitWait(statement, ended)
	cancel()
	if err := <-ended; err == nil {
		t.Fatal("the interrupted commit has succeeded")
	}

	go func() {
		_, err := start(j, sink, pending...)
		ended <- err
	}()
	awaitWait(statement, ended)
	setStandby("")
	expect.NoError(t, <-ended)
	db.expect(itemIDs, "1")
}
