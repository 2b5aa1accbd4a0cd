//go:build long

package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/postgres/internal/logical"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tcpproxy"
	tables "github.com/weirstream/weir/table"
)

func (f *follower) awaitProblem(part string) {
	f.t.Helper()
	await(f.t, "a problem with "+part, func() bool { return strings.Contains(fmt.Sprint(f.job.Status().Problems), part) })
}

func TestRealSlowSourceServerRestarts(t *testing.T) {
	t.Parallel()
	server := newPrivateServer(t)
	db := newDBOn(t, server.dir, followedItems+"; CREATE TABLE bulk (id int PRIMARY KEY)")
	f, temporary := newFollower(db), newFollower(db)
	db.exec("ALTER SYSTEM SET wal_level = replica")
	server.restart(db)
	if !db.hasVersion(19) { // Later versions pass the whole test at this level, which is the default.
		f.start().wantRefused("ALTER SYSTEM SET wal_level = logical")
		db.exec("ALTER SYSTEM RESET wal_level")
		server.restart(db)
	}
	f.start().wantLoaded().apply("DELETE FROM items WHERE id = 1")
	temporary.options.Checkpoint, temporary.options.Restart = checkpoint.Options{}, checkpoint.FixedDelay{Attempts: 5, Delay: time.Millisecond}
	temporary.start().wantLoaded()

	// The server must shut down although one slot lags and another source is not polled.
	blocked := db.runSource(newSourceOf[int, struct{}](db, "bulk"), nil)
	db.exec("INSERT INTO bulk SELECT generate_series(1, 300000)")
	await(t, "back-pressure", func() bool { return blocked.Reader(0).(*logical.Reader).Full() })
	server.restart(db)
	db.exec("INSERT INTO bulk VALUES (0)")
	expect.NoError(t, blocked.Count(blocked.Context.Ctx, 300002))
	if last := blocked.Values()[300001]; last.Edit.(*tables.Edit[int, struct{}]).Key != 0 {
		t.Errorf("the last record is %v", last.Edit)
	}
	expect.NoError(t, blocked.Close())
	temporary.apply("DELETE FROM items WHERE id = 2")
	temporary.kill()
	server.run("crash")
	server.restart(db)
	f.apply("DELETE FROM items WHERE id = 4")

	f.checkpoint()
	f.kill()
	db.exec("ALTER SYSTEM SET max_slot_wal_keep_size = '16MB'")
	server.restart(db)
	for range 4 {
		db.exec("UPDATE items SET name = name || 'x'; SELECT pg_switch_wal(); CHECKPOINT")
	}
	f.start().wantNewSnapshot("has invalidated")
}

func TestRealSlowSourceReportsWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	db := newDBOn(t, newPrivateServer(t).dir, followedItems)
	f := newFollower(db)
	twin := newFollower(db)
	proxy := tcpproxy.New(t, db.address())
	url := strings.Replace(db.url, db.address(), proxy.Address, 1)
	f.settings.URL = func() string { return url }
	proxy.Delay(50 * time.Millisecond)
	db.exec("BEGIN; DELETE FROM items WHERE id = 1")
	f.start().awaitProblem("transactions that were open")
	db.exec("COMMIT")
	f.wantLoaded().apply("DELETE FROM items WHERE id = 2")
	twin.start().awaitProblem("its own postgres.slot-name")
	twin.kill()
	proxy.Silence()
	f.awaitProblem("does not answer")
	f.apply("DELETE FROM items WHERE id = 3")
}

func TestRealSlowSourceFailover(t *testing.T) {
	t.Parallel()
	for _, lagging := range []bool{false, true} {
		t.Run(fmt.Sprint("lagging=", lagging), func(t *testing.T) { testSourceFailover(t, lagging) })
	}
}

func testSourceFailover(t *testing.T, lagging bool) {
	primary, standby, port := newPrivateServer(t), &privateServer{t, t.TempDir()}, freePort(t)
	t.Cleanup(func() { standby.run("remove") })
	db := newDBOn(t, primary.dir, followedItems)
	synchronizes := db.texts("SELECT (current_setting('server_version_num')::int >= 170000)::text")[0] == "true"
	db.exec("SELECT pg_create_physical_replication_slot('standby', true)")
	db.exec("ALTER SYSTEM SET primary_slot_name = standby")
	db.exec("ALTER SYSTEM SET hot_standby_feedback = on")
	standby.run("replica", port, fmt.Sprint(db.conn.Config().Port))
	replica := &testDB{t: t, url: strings.Replace(db.url, db.address(), "127.0.0.1:"+port, 1)}
	replica.conn = replica.connect()
	db.url = strings.Replace(db.url, db.address(), db.address()+",127.0.0.1:"+port, 1) + "&target_session_attrs=read-write"
	f := newFollower(db).start().wantLoaded()
	await(t, "the slot on the standby", func() bool {
		f.checkpoint()
		if !synchronizes {
			return true
		}
		db.exec("SELECT pg_log_standby_snapshot()")
		_, err := replica.conn.Exec(t.Context(), "SELECT pg_sync_replication_slots()") // It fails while the standby lags.
		return err == nil && len(replica.texts("SELECT '' FROM pg_replication_slots WHERE NOT temporary")) == 1
	})
	closeConn(replica.conn)
	if lagging {
		standby.run("stop")
	}
	f.apply("DELETE FROM items WHERE id = 1")
	primary.run("stop")
	if lagging {
		standby.run("restart")
	}
	standby.run("promote")
	closeConn(db.conn)
	db.conn = db.connect()
	switch {
	case lagging:
		f.wantNewSnapshot("lagging standby")
	case !synchronizes:
		f.wantNewSnapshot("lost in a failover")
	}
	f.apply("DELETE FROM items WHERE id = 2")
	f.stop()
	f.start().apply("DELETE FROM items WHERE id = 4")
}
