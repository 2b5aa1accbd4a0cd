//go:build long

package postgres

import (
	"context"
	"errors"
	"os/exec"
	"testing"

	tables "github.com/weirstream/weir/table"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// PostgreSQL 18 rejects updates if the replica identity has a generated column that is not published.
func TestRealSourceKeepsGeneratedColumnsUpdatable(t *testing.T) {
	const generated = followedItems + "; ALTER TABLE items REPLICA IDENTITY FULL, ADD twice int GENERATED ALWAYS AS (2 * id) "
	f := newFollower(newDB(t, generated+"STORED")).start().wantLoaded()
	f.apply("UPDATE items SET name = 'new'")
	if f.texts("SHOW server_version_num")[0] >= "180000" {
		f = newFollower(newDB(t, generated+"VIRTUAL"))
		f.start().wantRefused("virtual generated column")
		f.exec("UPDATE items SET name = 'new'; ALTER TABLE items REPLICA IDENTITY DEFAULT")
		f.start().wantLoaded().apply(toastItem, "UPDATE items SET other = 1, id = id + 20 WHERE id <= 2")
	}
}

// A copy of the server's files has the slot, the system identifier and the timeline of the original.
func TestRealSlowSourceRefusesARestoredDisk(t *testing.T) {
	const advance = "SELECT pg_logical_emit_message(true, 'test', repeat('x', 1000000))"
	server, backup := newPrivateServer(t), t.TempDir()
	db := newDBOn(t, server.dir, followedItems)
	offline := func(script string) {
		server.run("stop")
		expect.NoError(t, exec.Command("sh", "-ec", script, "sh", server.dir+"/data", backup).Run())
		server.restart(db)
	}
	f := newFollower(db)
	log := f.recordLog()
	f.start().wantLoaded().stop()
	offline(`cp -a "$1/." "$2/data"`)
	f.start().apply("INSERT INTO items VALUES (20, 'undone')")
	f.stop()
	for _, sql := range []string{"", "INSERT INTO items VALUES (21, 'missed')"} {
		offline(`rm -r "$1"/*; cp -a "$2/data/." "$1/"`)
		f.exec(sql)
		f.exec(advance)
		f.start().wantRefused("restored from a backup")
	}
	f.wantNewSnapshot("restored from a backup")
	f.stop()
	log.want(0, "has restarted")

	f.settings.Snapshot, f.extend = 3, func(db *Database) { db.source.RangeBytes = 2048 }
	log = f.recordLog(beforeRanges, afterRanges)
	f.start()
	log.inPause(func() {
		offline(`rm -r "$2/data"; cp -a "$1/." "$2/data"`)
		f.exec("INSERT INTO items VALUES (22, 'undone')")
	})
	log.inPause(func() { offline(`rm -r "$1"/*; cp -a "$2/data/." "$1/"`) })
	f.rows()
	f.stop()
	log.want(1, "restored from a backup, rows may be wrong: start the job with -Dpostgres.snapshot=4")
}

func TestRealSourceReloadsATableThatACheckpointHasDropped(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; CREATE TABLE more (id int PRIMARY KEY); INSERT INTO more VALUES (1)"))
	more := func(db *Database) { tables.Serve(Table[int, struct{}](db, "more"), "more", nil) }
	f.extend, f.options.AllowNonRestoredState = more, true
	f.start().wantLoaded().stop()
	f.extend = func(db *Database) {
		db.source.Password = func(context.Context) (string, error) { return "", errors.New("no password yet") }
	}
	f.start()
	await(t, "a checkpoint", func() bool { _, err := f.job.Checkpoint(t.Context()); return err == nil })
	f.kill()
	f.extend = more
	log := f.recordLog()
	f.start().wantReloaded(log, "is new in the job")
}

// startWaiting starts the job within an open transaction of f, for which the new slot waits.
func (f *follower) startWaiting() {
	f.exec("BEGIN; SELECT pg_current_xact_id()")
	f.start()
	await(f.t, "the slot", func() bool { all := f.slots(); return len(all) > 0 && all[0].State == "active" })
}

func TestRealSourcePartitionsChangeDuringTheSnapshot(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems+"; CREATE TABLE guest (LIKE items); INSERT INTO guest VALUES (25, 'leaves')"))
	f.extend = func(db *Database) { db.source.RangeBytes = 2048 }
	log := f.recordLog(beforeRanges, afterRanges)
	f.startWaiting()
	f.exec("CREATE TABLE early PARTITION OF items FOR VALUES FROM (30) TO (35); INSERT INTO items VALUES (30, 'before the slot'); COMMIT")
	log.inPause(func() {
		f.exec("CREATE TABLE late PARTITION OF items FOR VALUES FROM (35) TO (40); INSERT INTO items VALUES (35, 'after the slot')")
		f.exec("ALTER TABLE items ATTACH PARTITION guest DEFAULT")
	})
	log.inPause(func() { f.exec("ALTER TABLE items DETACH PARTITION guest") })
	f.wantLoaded()
}

func TestRealSourceNamesItsSlotIfItEndsBeforeReading(t *testing.T) {
	const remedy = "weir postgres-slots drop"
	f := newFollower(newDB(t, ""))
	log := f.recordLog()
	f.start().wantRefused("does not exist")
	log.want(0, remedy)
	f.exec(followedItems)
	f.startWaiting()
	f.kill()
	f.exec("COMMIT")
	log.want(1, remedy)
	f.start().wantLoaded().stop()
	f.exec("DROP TABLE items")
	log = f.recordLog()
	f.start().wantRefused("does not exist")
	log.want(1, remedy)
}
