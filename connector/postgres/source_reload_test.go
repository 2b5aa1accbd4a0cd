//go:build long

package postgres

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

// SLOT stands for the name of the publication, and " | " separates transactions.
func TestRealSourceReloadsAfterChangesThatTheLogOmits(t *testing.T) {
	const (
		enum      = "CREATE TYPE e AS ENUM ('a'); CREATE TABLE items (id int PRIMARY KEY, name e); INSERT INTO items VALUES (1, 'a'), (3, 'a')"
		composite = `CREATE TYPE e AS ENUM ('a'); CREATE TYPE c AS (n int, e e[]); CREATE TABLE items (id int PRIMARY KEY, name c); INSERT INTO items VALUES (1, '(1,{a})')`
		next      = "CREATE TABLE next PARTITION OF items DEFAULT; INSERT INTO items VALUES (25, 'undone') | ALTER TABLE items DETACH PARTITION next | "
	)
	for _, c := range []struct {
		cause, setup, change string
		stopped              bool
	}{
		{"publication was altered", followedItems, "ALTER PUBLICATION SLOT SET (publish = 'insert') | DELETE FROM items WHERE id = 1 | " +
			"ALTER PUBLICATION SLOT SET (publish = 'insert, update, delete, truncate')", true},
		{"entry in the publication", followedItems, "ALTER PUBLICATION SLOT DROP TABLE items; DELETE FROM items WHERE id = 1", false},
		{"it was replaced", followedItems, "DROP TABLE items; " + followedItems + "; DELETE FROM items WHERE id = 1", true},
		{"it was replaced", followedItems, "ALTER TABLE items RENAME TO old; CREATE TABLE items (LIKE old INCLUDING ALL); INSERT INTO items VALUES (1, 'new'); UPDATE old SET name = ''", false},
		{"was altered", followedItems, "ALTER TABLE items DROP name, ADD name text DEFAULT 'x'", false},
		{"was altered", followedItems, "ALTER TABLE items ALTER name TYPE text USING upper(name)", false},
		{"was altered", followedItems, "UPDATE items SET name = 'old' | ALTER TABLE items ALTER id TYPE bigint; DELETE FROM items WHERE id = 1", true},
		{"was altered", followedItems, `ALTER TABLE items RENAME name TO old; ALTER TABLE items ADD name text; UPDATE items SET name = 'undone';
			ALTER TABLE items DROP name; ALTER TABLE items RENAME old TO name`, true},
		{"was altered", followedItems, "ALTER TABLE items ALTER name SET NOT NULL", false},
		{"the enum", enum, "ALTER TYPE e RENAME VALUE 'a' TO 'b'", false},
		{"the enum", enum, "ALTER TYPE e ADD VALUE 'old' | UPDATE items SET name = 'old'; ALTER TYPE e RENAME VALUE 'old' TO 'new'", true},
		{"the enum", composite, "ALTER TYPE e RENAME VALUE 'a' TO 'b'", false},
		{"composite type", composite, "ALTER TYPE c DROP ATTRIBUTE n", false},
		{"key was created again", followedItems, `ALTER TABLE items REPLICA IDENTITY FULL, DROP CONSTRAINT items_pkey; INSERT INTO items VALUES (1, 'copy');
			DELETE FROM items WHERE name = 'copy'; ALTER TABLE items ADD PRIMARY KEY (id)`, true},
		{"without its key", followedItems + "; UPDATE items SET other = id; ALTER TABLE items ALTER other SET NOT NULL, ADD UNIQUE (other)",
			"ALTER TABLE items REPLICA IDENTITY USING INDEX items_other_key; DELETE FROM items WHERE id = 1; ALTER TABLE items REPLICA IDENTITY DEFAULT", false},
		{"low was truncated", partitionedItems, "TRUNCATE low; INSERT INTO low VALUES (2, 'after')", false},
		{"next was truncated", partitionedItems, "CREATE TABLE next PARTITION OF items DEFAULT; INSERT INTO items VALUES (25, ''); TRUNCATE next", false},
		{"low was dropped", partitionedItems, "DROP TABLE low", false},
		{"low was dropped", partitionedItems, "INSERT INTO items VALUES (0, 'last') | ALTER TABLE items DETACH PARTITION low CONCURRENTLY", true},
		{"next was attached", partitionedItems, "CREATE TABLE next (LIKE items); INSERT INTO next VALUES (25, ''); ALTER TABLE items ATTACH PARTITION next DEFAULT", false},
		{"next was attached", partitionedItems, next + "DELETE FROM next | VACUUM next | ALTER TABLE items ATTACH PARTITION next DEFAULT", true},
		{"next was truncated", partitionedItems, next + "TRUNCATE next; ALTER TABLE items ATTACH PARTITION next DEFAULT", true},
		{"low was truncated or rewritten", partitionedItems, "ALTER TABLE low SET UNLOGGED | DELETE FROM low WHERE id = 1 | ALTER TABLE low SET LOGGED", true},
	} {
		t.Run(c.cause, func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, c.setup))
			log := f.recordLog()
			f.start().wantLoaded()
			if c.stopped {
				f.stop()
			}
			for sql := range strings.SplitSeq(strings.ReplaceAll(c.change, "SLOT", f.slots()[0].Name), " | ") {
				f.exec(sql)
			}
			if c.stopped {
				f.start()
			}
			f.wantReloaded(log, c.cause)
			f.start().apply("DELETE FROM items WHERE id IN (3, 13)")
		})
	}
}

func TestRealSourceNeedsNoReloadForChangesThatTheLogHas(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems))
	log := f.recordLog()
	f.start().wantLoaded().apply("ALTER TABLE items ADD more int; CREATE INDEX ON items (name); ANALYZE items",
		"CREATE TABLE last PARTITION OF items FOR VALUES FROM (30) TO (40); INSERT INTO items VALUES (30, 'new')",
		"CREATE TABLE brief PARTITION OF items FOR VALUES FROM (25) TO (30); INSERT INTO items VALUES (25, ''); DROP TABLE brief; DELETE FROM items WHERE id = 1")
	if f.hasVersion(15) {
		f.apply("CREATE TABLE unused (LIKE items); ALTER TABLE items ATTACH PARTITION unused FOR VALUES FROM (20) TO (25)")
	}
	f.stop()
	f.start().wantLoaded().stop()
	log.want(0, "reloading")
}

// The job has no checkpoints, so it could not connect again.
func TestRealSourceReloadPassesOnOnlyTheDifferences(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems))
	var changes atomic.Int64
	f.options.Checkpoint = checkpoint.Options{}
	f.extend = func(db *Database) {
		more := Table[int, item](db, "more")
		stream.To(stream.Map(tables.Changes(more, "changes"), func(tables.Change[int, item]) int64 { return changes.Add(1) }), "counted", connector.Discard[int64]())
	}
	f.exec(`CREATE TABLE more (id int PRIMARY KEY, name text) PARTITION BY RANGE (id); CREATE TABLE old PARTITION OF more FOR VALUES FROM (0) TO (101);
		CREATE TABLE rest PARTITION OF more DEFAULT; INSERT INTO more SELECT i, i FROM generate_series(1, 1000) i`)
	f.start().wantLoaded()
	f.exec("DROP TABLE old")
	await(t, "the deletions", func() bool { return changes.Load() >= 1100 })
	f.apply("DROP TABLE low")
	if changes.Load() != 1100 {
		t.Errorf("the table has had %d changes, want 1000 insertions and 100 deletions", changes.Load())
	}
}

func TestRealSourcePausesBetweenReloadsAcrossARestore(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems+"; CREATE TABLE more (id int PRIMARY KEY, n int, price float8); INSERT INTO more VALUES (1, 1, 1)"))
	get := serveMore[moreRow[int32, float32]](f)
	more := f.extend
	f.extend = func(db *Database) { db.source.ReloadPause = time.Hour; more(db) }
	log := f.recordLog()
	f.start().wantLoaded().apply("TRUNCATE low")
	f.stop()
	f.exec("TRUNCATE high; ALTER TABLE more ALTER n TYPE int USING 2")
	f.start()
	await(t, "the reload of another table", func() bool { return get().N == 2 })
	if rows := f.rows(); len(rows) != 6 || log.count("high was truncated") != 1 {
		t.Errorf("the rows are %q", rows)
	}
}

func TestRealSourceOutlastsANewOwner(t *testing.T) {
	f := newFollower(newDB(t, followedItems))
	f.exec(fmt.Sprintf("CREATE ROLE %s SUPERUSER LOGIN PASSWORD 'weir-secret'; ALTER TABLE items OWNER TO %[1]s", f.schema))
	t.Cleanup(func() { f.exec(fmt.Sprintf("DROP OWNED BY %s; DROP ROLE %[1]s", f.schema)) })
	f.settings.URL = func() string { return f.url + "&user=" + f.schema }
	f.start().wantLoaded().apply("REASSIGN OWNED BY "+f.schema+" TO weir; DELETE FROM items WHERE id = 1", "DELETE FROM items WHERE id = 2")
	f.stop()
	f.start().apply("DELETE FROM items WHERE id = 3")
	f.kill()
}

// serveMore makes the job serve the table more, and returns a function that waits for the first answer for the key 1.
func serveMore[V any](f *follower) func() V {
	view := tables.NewView[int, V]()
	f.extend = func(db *Database) { tables.Serve(Table[int, V](db, "more"), "more", view) }
	return func() (row V) {
		f.t.Helper()
		await(f.t, "the table", func() bool {
			var err error
			f.rows()
			row, _, err = view.Get(f.t.Context(), 1)
			return !errors.Is(err, state.ErrNotReady)
		})
		return row
	}
}

func TestRealSourceAwaitsTheTablesAndFieldsThatAJobGains(t *testing.T) {
	f := newFollower(newDB(t, followedItems+`; CREATE TABLE more (id int PRIMARY KEY, n int, price float8, doc jsonb);
		INSERT INTO more SELECT i, 1, 0.1, '{"A": 1, "B": 2}' FROM generate_series(1, 100) i`))
	f.start().wantLoaded().stop()
	restore := func(read func() string, want, cause string) {
		t.Helper()
		log := f.recordLog()
		f.start()
		if read() != want {
			t.Errorf("the first answer is not %s", want)
		}
		f.stop()
		if cause == "" {
			log.want(0, "reloading")
		} else {
			log.want(1, cause)
		}
	}
	restore(printed(serveMore[moreRow[int32, float32]](f)), "{1 0.1}", "is new in the job")
	restore(printed(serveMore[moreRow[int64, float32]](f)), "{1 0.1}", "")
	restore(printed(serveMore[moreRow[int64, float64]](f)), "{1 0.1}", "Value.Price as float32, not as float64")
	{
		type part struct{ A int }
		type moreRow struct {
			N   int64
			Doc part
		}
		restore(printed(serveMore[moreRow](f)), "{1 {1}}", "in Value.Doc")
	}
	type part struct{ A, B int }
	type moreRow struct {
		N   int64
		Doc part
	}
	restore(printed(serveMore[moreRow](f)), "{1 {1 2}}", "without Value.Doc.B")
}

type moreRow[N, P any] struct {
	N     N
	Price P
}

func printed[V any](get func() V) func() string { return func() string { return fmt.Sprint(get()) } }

// The transaction has changed the table before it was published, so only the reload can find its row.
func TestRealSlowSourceReloadWaitsForOpenTransactionsAndLocks(t *testing.T) {
	t.Parallel()
	f := newFollower(newDBOn(t, newPrivateServer(t).dir, followedItems+"; CREATE TABLE more (id int PRIMARY KEY, n int, price float8)"))
	f.start().wantLoaded().stop()
	get := serveMore[moreRow[int32, float32]](f)
	f.exec("BEGIN; INSERT INTO more VALUES (1, 1, 1)")
	f.start().awaitProblem("a reload waits for the transactions")
	f.exec("COMMIT")
	if got := get(); got.N != 1 {
		t.Errorf("the row is %v", got)
	}
	other := &testDB{t: t, url: f.url}
	other.conn = other.connect()
	defer closeConn(other.conn)
	// The exclusive lock must be newer than the reload, so it queues behind a writer for which the reload waits.
	f.stop()
	f.exec("ALTER TABLE more ALTER n TYPE int USING n + 1")
	f.exec("BEGIN; INSERT INTO more VALUES (2, 1, 1)")
	f.start().awaitProblem("a reload waits for the transactions")
	locked := inBackground(func() error {
		_, err := other.conn.Exec(t.Context(), "BEGIN; LOCK more")
		return err
	})
	await(t, "the request for the lock", func() bool {
		return len(f.texts("SELECT mode FROM pg_locks WHERE relation = 'more'::regclass AND mode = 'AccessExclusiveLock'")) > 0
	})
	f.exec("COMMIT")
	expect.NoError(t, locked())
	f.awaitProblem("lock timeout")
	f.apply("DELETE FROM items WHERE id = 1")
	other.exec("COMMIT")
	await(t, "the reload", func() bool { return get().N == 2 })
}

// A table that is truncated in the transaction that creates it keeps its first file.
func TestRealSourceFollowsAnEmptiedPartition(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems))
	log := f.recordLog()
	f.start().wantLoaded().exec("CREATE TABLE next (LIKE items); TRUNCATE next; ALTER TABLE items ATTACH PARTITION next DEFAULT")
	if !f.hasVersion(15) {
		await(t, "the end of a reload", func() bool { f.rows(); return log.count("is reloaded") > 0 })
	}
	f.apply("INSERT INTO items VALUES (25, '')", "DELETE FROM items WHERE id = 25")
}

// PostgreSQL 14 omits the later changes of a partition if the connection has seen it change before it was attached.
func TestRealSourceFollowsAnAttachedPartition(t *testing.T) {
	const (
		plain  = "CREATE TABLE next (LIKE items); INSERT INTO next VALUES (25, ''); ALTER TABLE items ATTACH PARTITION next DEFAULT"
		nested = `CREATE TABLE next (LIKE items) PARTITION BY RANGE (id); CREATE TABLE leaf PARTITION OF next DEFAULT; INSERT INTO next VALUES (25, '');
			ALTER TABLE items ATTACH PARTITION next DEFAULT`
	)
	for _, c := range []struct {
		name, attach       string
		stopped, temporary bool
	}{{"running", plain, false, false}, {"nested", nested, false, false}, {"stopped", plain, true, false}, {"temporary", plain, false, true}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, partitionedItems))
			log := f.recordLog()
			if c.temporary {
				f.options.Checkpoint = checkpoint.Options{}
			}
			f.start().wantLoaded()
			if c.stopped {
				f.stop()
			}
			f.exec(c.attach)
			if c.stopped {
				f.start()
			}
			await(t, "the end of a reload", func() bool { f.rows(); return log.count("is reloaded") > 0 })
			if !c.temporary {
				f.checkpoint()
			}
			f.apply("UPDATE items SET name = 'new' WHERE id = 25")
			if !c.temporary {
				f.kill()
				f.start().apply("DELETE FROM items WHERE id = 25")
			}
		})
	}
}
