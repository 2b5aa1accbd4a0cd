//go:build long

package postgres

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"testing"
	"time"

	tables "github.com/weirstream/weir/table"
)

// PostgreSQL 18 rejects updates if the replica identity has a generated column that is not published.
func TestRealSourceKeepsGeneratedColumnsUpdatable(t *testing.T) {
	const generated = followedItems + "; ALTER TABLE items ADD twice int GENERATED ALWAYS AS (2 * id) "
	f := newFollower(newDB(t, generated+"STORED")).start().wantLoaded()
	f.apply("UPDATE items SET name = 'new'")
	if f.texts("SHOW server_version_num")[0] >= "180000" {
		f = newFollower(newDB(t, generated+"VIRTUAL"))
		f.start().wantRefused("virtual generated column")
		f.exec("UPDATE items SET name = 'new'")
	}
}

func TestRealSourceRecommendsNoIdentityThatBreaksUpdates(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; ALTER TABLE items REPLICA IDENTITY DEFAULT"))
	if f.texts("SHOW server_version_num")[0] < "150000" {
		t.Skip("the server has no column lists")
	}
	f.exec("CREATE PUBLICATION " + f.schema + " FOR TABLE items (id, name)")
	defer f.exec("DROP PUBLICATION " + f.schema)
	f.start().wantRefused("would reject updates", "publication "+f.schema)
}

// The log cannot tell apart two rows that have had the same key.
func TestRealSourceRefusesARecreatedKey(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; CREATE TABLE words (word varchar(5) PRIMARY KEY)"))
	f.extend = func(db *Database) { tables.Serve(Table[string, struct{}](db, "words"), "words", nil) }
	f.start().wantLoaded().stop()
	f.exec("REINDEX TABLE CONCURRENTLY items")
	f.exec("ALTER TABLE words ALTER word TYPE varchar(9)")
	f.start().wantLoaded().stop()
	f.exec(`ALTER TABLE items DROP CONSTRAINT items_pkey; INSERT INTO items VALUES (1, 'copy');
		DELETE FROM items WHERE name = 'copy'; ALTER TABLE items ADD PRIMARY KEY (id)`)
	f.start().wantNewSnapshot("primary key")
}

func TestRealSourceNoticesPartitionsThatWereUnlogged(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems))
	log := f.recordLog()
	f.start().wantLoaded().stop()
	f.exec("ALTER TABLE low SET UNLOGGED; ALTER TABLE low SET LOGGED")
	f.start().wantLoaded().stop()
	log.want(1, "low was rewritten")
	f.exec("CREATE UNLOGGED TABLE next PARTITION OF items DEFAULT; INSERT INTO items VALUES (25, ''); ALTER TABLE next SET LOGGED")
	f.start().wantNewSnapshot("next was attached or rewritten")
}

func TestRealSourceRefusesNewFieldsOfADocument(t *testing.T) {
	f := newFollower(newDB(t, followedItems+`; CREATE TABLE docs (id int PRIMARY KEY, doc jsonb); ALTER TABLE docs REPLICA IDENTITY FULL;
		INSERT INTO docs VALUES (1, '[{"A": 1, "B": 2}]')`))
	{
		type part struct{ A int }
		type row struct{ Doc []part }
		f.extend = func(db *Database) { tables.Serve(Table[int, row](db, "docs"), "docs", nil) }
	}
	f.start().wantLoaded().stop()
	type part struct{ A, B int }
	type row struct{ Doc []part }
	f.extend = func(db *Database) { tables.Serve(Table[int, row](db, "docs"), "docs", nil) }
	f.start().wantNewSnapshot("without Value.Doc.B")
}

func TestRealSourceRefusesRoundedValuesInAWiderField(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; CREATE TABLE prices (id int PRIMARY KEY, n int, price float8); INSERT INTO prices VALUES (1, 1, 0.1)"))
	f.extend = servePrices[int32, float32]
	f.start().wantLoaded().stop()
	f.extend = servePrices[*int64, float32]
	f.start().wantLoaded().stop()
	f.extend = servePrices[*int64, float64]
	f.start().wantNewSnapshot("Value.Price as float32, not as float64")
}

func servePrices[N, P any](db *Database) {
	tables.Serve(Table[int, struct {
		N     N
		Price P
	}](db, "prices"), "prices", nil)
}

// A copy of the server's files has the slot, the system identifier and the timeline of the original.
func TestRealSlowSourceRefusesARestoredDisk(t *testing.T) {
	const advance = "SELECT pg_logical_emit_message(true, 'test', repeat('x', 1000000))"
	server, backup := newPrivateServer(t), t.TempDir()
	db := newDBOn(t, server.dir, followedItems)
	offline := func(script string) {
		server.run("stop")
		must(t, exec.Command("sh", "-ec", script, "sh", server.dir+"/data", backup).Run())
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

func TestRealSourceRefusesATableThatACheckpointHasDropped(t *testing.T) {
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
	f.start().wantNewSnapshot("is new in the job")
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

func TestRealSourceWarnsOfItsSlotIfItEndsBeforeReading(t *testing.T) {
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
	f.exec("ALTER TABLE items ALTER id TYPE bigint")
	log = f.recordLog()
	f.start().wantRefused("was altered")
	log.want(1, remedy)
}

func TestRealSourceNoticesNewEnumValuesThatWereRenamed(t *testing.T) {
	for _, c := range []struct{ typ, kept, renamed string }{{"e", "a: b", "old"}, {"e[]", `{{"a: b"},{NULL}}`, "{NULL,old}"}} {
		t.Run(c.typ, func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, "CREATE TYPE e AS ENUM (); CREATE TABLE items (id int PRIMARY KEY, name "+c.typ+"); ALTER TABLE items REPLICA IDENTITY FULL"))
			f.extend = func(db *Database) { db.source.CatalogPeriod = time.Hour }
			log := f.recordLog()
			f.start().wantLoaded().apply("ALTER TYPE e ADD VALUE 'a: b'", "INSERT INTO items VALUES (1, '"+c.kept+"')")
			addUseRename := func(label string) {
				f.stop()
				f.exec("ALTER TYPE e ADD VALUE 'old'")
				f.exec("UPDATE items SET name = '" + c.renamed + "'; ALTER TYPE e RENAME VALUE 'old' TO '" + label + "'")
			}
			addUseRename("new")
			f.start().wantNewSnapshot("its enum was renamed")
			addUseRename("newer")
			log.want(0, "has new values")
			f.exec("ALTER TYPE e ADD VALUE 'old'")
			f.start().rows()
			f.stop()
			log.want(1, "has new values")
		})
	}
}

// The server renumbers an enum when no float4 is left between the positions of two values.
func TestRealSourceFollowsARenumberedEnum(t *testing.T) {
	f := newFollower(newDB(t, "CREATE TYPE e AS ENUM ('a', 'other'); CREATE TABLE items (id int PRIMARY KEY, name e)"))
	log := f.recordLog()
	f.start().wantLoaded()
	for i := range 25 {
		f.apply(fmt.Sprintf("ALTER TYPE e ADD VALUE '%d' BEFORE 'other'", i), fmt.Sprintf("INSERT INTO items VALUES (%d, '%[1]d')", i))
	}
	f.stop()
	log.want(1, "has new values")
	f.exec("ALTER TYPE e ADD VALUE 'new'; ALTER TYPE e RENAME VALUE '0' TO 'zero'")
	f.start().wantNewSnapshot("was renamed")
}

func TestRealSourceWarnsOfChangesThatWereUndone(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems+"; ALTER TABLE items ALTER name SET DEFAULT ''"))
	f.start().wantLoaded().stop()
	for _, c := range []struct {
		warnings int
		change   string
	}{
		{0, "ALTER TABLE items ADD more int; CREATE INDEX ON items (name); ANALYZE items; CREATE TABLE last PARTITION OF items FOR VALUES FROM (30) TO (40)"},
		{1, `ALTER TABLE items RENAME name TO old; ALTER TABLE items ADD name varchar(50); UPDATE items SET name = 'undone';
			ALTER TABLE items DROP name; ALTER TABLE items RENAME old TO name`},
		{1, "ALTER TABLE items RENAME TO old; ALTER TABLE old RENAME TO items"},
		{1, `BEGIN; CREATE TABLE next PARTITION OF items DEFAULT; INSERT INTO items VALUES (25, 'undone'); COMMIT;
			ALTER TABLE items DETACH PARTITION next; TRUNCATE next; ALTER TABLE items ATTACH PARTITION next DEFAULT`},
	} {
		log := f.recordLog()
		f.exec(c.change)
		f.start().rows()
		f.stop()
		log.want(c.warnings, "rows may be wrong")
	}
}

func TestRealSourceWarnsOfAPartitionThatWasEmptiedWhileDetached(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems))
	log := f.recordLog()
	f.start().wantLoaded().stop()
	f.exec("CREATE TABLE unused (LIKE items); CREATE TABLE next PARTITION OF items DEFAULT; INSERT INTO items VALUES (25, 'undone')")
	f.exec("ALTER TABLE items DETACH PARTITION next; DELETE FROM next")
	await(t, "an empty file", func() bool {
		f.exec("VACUUM ANALYZE next, unused")
		return f.texts("SELECT pg_relation_size('next')::text")[0] == "0"
	})
	f.exec("ALTER TABLE items ATTACH PARTITION next DEFAULT; ALTER TABLE items ATTACH PARTITION unused FOR VALUES FROM (30) TO (40)")
	f.start().rows()
	f.stop()
	log.want(1, "next is empty, but has had rows")
	log.want(1, "rows may be wrong")
}
