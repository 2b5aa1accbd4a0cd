//go:build long

package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/postgres/internal/logical"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

const toastItem = "UPDATE items SET name = (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 300) i) WHERE id = 2"

func TestRealSourceFollowsChanges(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; CREATE TABLE removed (id int PRIMARY KEY)"))
	f.extend = func(db *Database) { tables.Serve(Table[int, struct{}](db, "removed"), "removed", nil) }
	f.start().wantLoaded().apply("INSERT INTO items VALUES (20, ''); DELETE FROM items WHERE id = 1", toastItem,
		"UPDATE items SET other = 1; UPDATE items SET id = 21 WHERE id = 2",
		"ALTER TABLE items DROP other, ADD more int DEFAULT 5; UPDATE items SET name = 'new' WHERE id = 4", "VACUUM FULL items",
		"INSERT INTO items VALUES (30, 'before'); TRUNCATE items; INSERT INTO items VALUES (5, 'after'), (6, 'after')")
	expect.Error(t, DropSlot(t.Context(), f.slots()[0].Name, URL(f.url)), "stop the job first")
	f.stop()
	f.exec("INSERT INTO removed VALUES (1); DELETE FROM items WHERE id = 5")
	f.extend = nil
	f.options.Parallelism = 3
	f.options.AllowNonRestoredState = true
	f.start().apply("TRUNCATE removed; INSERT INTO items VALUES (7, 'restored')")
	f.exec("UPDATE items SET name = NULL WHERE id = 7")
	f.wantRefused(`column "name"`, "NULL", "7")
}

func TestRealSourceFollowsPartitions(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems))
	f.extend = func(db *Database) { db.source.RangeBytes = 2048 } // The load needs a requested checkpoint.
	f.start().wantLoaded().apply("UPDATE items SET id = 19 WHERE id = 1", "UPDATE items SET id = 18 WHERE id = 11",
		"CREATE TABLE next PARTITION OF items FOR VALUES FROM (20) TO (30); INSERT INTO items VALUES (25, 'new')",
		"TRUNCATE items; INSERT INTO items VALUES (26, 'last')")
}

// SLOT stands for the name of the slot and the publication.
func TestRealSourceRefusesToMissChanges(t *testing.T) {
	for _, c := range []struct {
		cause, setup, change string
		stopped              bool
	}{
		{"does not exist", followedItems, "SELECT pg_drop_replication_slot('SLOT')", true},
		{"was recreated", followedItems, "SELECT pg_drop_replication_slot('SLOT'); SELECT pg_create_logical_replication_slot('SLOT', 'pgoutput')", true},
		{"was dropped", followedItems, "DROP PUBLICATION SLOT", true},
		{"has changed from", "CREATE TABLE items (id int PRIMARY KEY, name text, other int); ALTER TABLE items REPLICA IDENTITY FULL", "ALTER TABLE items DROP CONSTRAINT items_pkey, ADD PRIMARY KEY (other)", false},
	} {
		t.Run(c.cause, func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, c.setup)).start().wantLoaded()
			f.checkpoint()
			if c.stopped {
				f.stop()
			}
			f.exec(strings.ReplaceAll(c.change, "SLOT", f.slots()[0].Name))
			if c.stopped {
				f.start()
			}
			f.wantNewSnapshot(c.cause)
		})
	}
}

func TestRealSourceChecksBeforeItChangesAnything(t *testing.T) {
	const readable = followedItems + "; GRANT SELECT ON items TO PUBLIC"
	for _, c := range []struct{ want, setup, role string }{
		{"does not exist", "", ""},
		{"ADD PRIMARY KEY", "CREATE TABLE items (id int, name text)", ""},
		{"items REPLICA IDENTITY DEFAULT", "CREATE TABLE items (id int PRIMARY KEY, name text NOT NULL UNIQUE); ALTER TABLE items REPLICA IDENTITY USING INDEX items_name_key", ""},
		{"low REPLICA IDENTITY DEFAULT", partitionedItems + "; ALTER TABLE low REPLICA IDENTITY NOTHING", ""},
		{"NOT DEFERRABLE", "CREATE TABLE items (id int PRIMARY KEY DEFERRABLE, name int)", ""},
		{"unlogged", partitionedItems + "; ALTER TABLE low SET UNLOGGED", ""},
		{"inherits", followedItems + "; CREATE TABLE heir () INHERITS (items)", ""},
		{"one field for each column", "CREATE TABLE items (id int, name text, PRIMARY KEY (id, name))", ""},
		{"cannot hold", "CREATE TABLE items (id date PRIMARY KEY, name int)", ""},
		{`" REPLICATION;`, readable, "NOREPLICATION"},
		{"GRANT SELECT", followedItems, "REPLICATION"},
		{"BYPASSRLS", readable + "; ALTER TABLE items ENABLE ROW LEVEL SECURITY", "REPLICATION"},
		{"run: CREATE PUBLICATION", readable, "REPLICATION"},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, c.setup))
			if c.role != "" {
				f.exec(fmt.Sprintf("CREATE ROLE %s LOGIN %s PASSWORD 'weir-secret'; GRANT USAGE ON SCHEMA %[1]s TO PUBLIC", f.schema, c.role))
				t.Cleanup(func() { f.exec("DROP ROLE " + f.schema) })
				f.settings.URL = func() string { return f.url + "&user=" + f.schema }
			}
			f.start().wantRefused(c.want)
			if len(f.slots()) > 0 {
				t.Errorf("the job has created %v", f.slots())
			}
			if _, remedy, ok := strings.Cut(f.err.Error(), "as their owner, run: "); ok {
				f.exec(remedy[:strings.Index(remedy, ";")])
				f.start().wantLoaded().apply("DELETE FROM items WHERE id = 1")
			}
		})
	}
}

func TestRealSourceComparesKeysAsTheirIndexDoes(t *testing.T) {
	db := newDB(t, `CREATE EXTENSION IF NOT EXISTS citext SCHEMA public; CREATE TABLE words (word public.citext PRIMARY KEY);
		INSERT INTO words SELECT CASE i % 2 WHEN 0 THEN upper(md5(i::text)) ELSE md5(i::text) END FROM generate_series(1, 2000) i`)
	hidden := newSourceOf[string, struct{}](db, "words")
	_, err := hidden.Tables[0].Describe(t.Context(), &client.Connection{Conn: db.conn})
	wantFatal(t, err, "schema public", "search_path")
	db.url += ",public"
	s := newSourceOf[string, struct{}](db, "words")
	s.RangeBytes = 32 << 10
	if got := len(setsOf[string, struct{}](db.runSource(s, nil))); got != 2000 {
		t.Errorf("the source has read %d of 2000 rows", got)
	}
}

// slotReached writes to the log, and returns a function that reports whether a position of the slot is past that write.
func (db *testDB) slotReached(column string) func() bool {
	at := db.texts("SELECT pg_logical_emit_message(true, 'test', '')::text")[0]
	return func() bool {
		return len(db.texts(fmt.Sprintf("SELECT '' FROM pg_replication_slots WHERE slot_name ~ '%s' AND %s >= '%s'", db.schema, column, at))) > 0
	}
}

func TestRealSourceSlotFollowsTheOldestCheckpoint(t *testing.T) {
	f := newFollower(newDB(t, followedItems)).start().wantLoaded()
	savepoint, err := f.job.Savepoint(t.Context(), t.TempDir())
	expect.NoError(t, err)
	var reached []func() bool
	for i := range 4 {
		reached = append(reached, f.slotReached("confirmed_flush_lsn"))
		f.apply(fmt.Sprintf("UPDATE items SET name = '%d'", i))
		f.checkpoint()
	}
	await(t, "the slot", reached[1])
	if reached[2]() {
		t.Error("the slot is after the oldest of three retained checkpoints")
	}
	released := f.slotReached("restart_lsn")
	await(t, "the release of the log of a quiet table", func() bool {
		f.exec("CHECKPOINT")
		f.checkpoint()
		return released()
	})
	f.stop()
	f.options.RestorePath, f.options.Checkpoint.Dir = savepoint, t.TempDir()
	f.start().wantNewSnapshot("the restored state is too old")
}

func TestRealSourceTemporarySlots(t *testing.T) {
	db := newDB(t, followedItems)
	production := newFollower(db)
	dry := newFollower(db)
	plain := newFollower(db)
	dry.dry, dry.options.Checkpoint, plain.options.Checkpoint = true, checkpoint.Options{}, checkpoint.Options{}
	dry.start().wantRefused("a dry run changes nothing")
	plain.start().wantLoaded()
	await(t, "the temporary slot", db.slotReached("confirmed_flush_lsn"))
	await(t, "the end of the first temporary slot", func() bool { return len(db.slots()) == 2 })
	var err error
	dry.options.RestorePath, err = production.start().wantLoaded().job.Savepoint(t.Context(), t.TempDir())
	expect.NoError(t, err)
	moved := db.slotReached("confirmed_flush_lsn")
	for i, f := range []*follower{dry.start(), plain, production} {
		f.apply(fmt.Sprint("DELETE FROM items WHERE id = ", i+1))
		f.kill()
	}
	db.awaitInactive()
	if len(db.slots()) != 1 || moved() {
		t.Errorf("the slots are %v, moved: %v", db.slots(), moved())
	}
	dry.dry = false
	dry.start().wantRefused("--checkpoint-interval")
}

type sourceRun = connectortest.SourceRun[logical.Record, logical.Split, logical.Unassigned]

// runSource runs a source with one reader until it is loaded.
func (db *testDB) runSource(s *logical.Source, from *connectortest.SourceSnapshot) *sourceRun {
	ctx, cancel := context.WithTimeout(db.t.Context(), 2*time.Minute)
	db.t.Cleanup(cancel)
	run, err := connectortest.StartSource(s, 1, from, &connectortest.Context{Ctx: ctx, JobName: db.schema, Interval: time.Hour})
	expect.NoError(db.t, err)
	db.t.Cleanup(func() { expect.NoError(db.t, run.Close()) })
	run.Batch = 1
	expect.NoError(db.t, run.Until(ctx, func() bool { return run.Reader(0).(*logical.Reader).Loaded() }))
	return run
}

func newSourceOf[K comparable, V any](db *testDB, name string) *logical.Source {
	db.dropSlotsAtEnd()
	s := newSource([]Option{URL(db.url)})
	s.SlotPatience = 0
	logical.AddTable[K, V](s, name)
	return s
}

func setsOf[K comparable, V any](run *sourceRun) (rows []V) {
	for _, r := range run.Values() {
		if e := r.Edit.(*tables.Edit[K, V]); e.Kind == tables.Set {
			rows = append(rows, e.Value)
		}
	}
	return rows
}

func TestRealSourceDividesOnlyLargeTransactions(t *testing.T) {
	db := newDB(t, followedItems+"; TRUNCATE items")
	s := newSourceOf[int, item](db, "items")
	s.WholeChanges = 4
	run := db.runSource(s, nil)
	await(t, "the gauge", func() bool { n, _ := run.Context.Gauge(health.RetainedWALGauge, ""); return n > 0 })
	run.Forget()
	for _, ids := range []string{"1 2 3 4", "5 6 7 8 9 10 11"} {
		var rows string
		for id := range strings.FieldsSeq(ids) {
			rows += id + "\titem " + id + "\n"
		}
		_, err := db.conn.PgConn().CopyFrom(t.Context(), strings.NewReader(rows), "COPY items (id, name) FROM STDIN")
		expect.NoError(t, err)
	}
	for i, want := range [][]item{items(1, 2, 3, 4), items(5, 6, 7, 8, 9), items(10, 11)} {
		expect.NoError(t, run.Count(run.Context.Ctx, 1))
		if got := setsOf[int, item](run); !slices.Equal(got, want) {
			t.Fatalf("one poll has emitted %v, want %v", got, want)
		}
		stored, err := run.Snapshot(int64(i + 1))
		expect.NoError(t, err)
		expect.NoError(t, run.Close())
		run = db.runSource(s, stored)
	}
}

func TestRealSourceReadsWhatTheSinkWrites(t *testing.T) {
	type key struct {
		Name string
		ID   uuid.UUID
	}
	type row struct {
		key
		Flag           bool
		Small          int8
		Whole          uint64
		Real           float64
		Data           []byte
		At, Local, Day time.Time
		Span           time.Duration
		Grid           [][]*int32
		Words          []string
		Doc            map[string]int
		Address        netip.Addr
		Note           sql.NullString
		Raw            *[16]byte
	}
	db := newDB(t, `CREATE TABLE every (id uuid, name text, flag bool, small int2, whole numeric(30, 2), real float8, data bytea, at timestamptz, local timestamp,
		day date, span interval, grid int[], words text[], doc jsonb, address inet, note text, raw uuid, PRIMARY KEY (id, name))`)
	at, address := time.Date(2026, 3, 1, 2, 3, 4, 5000, time.UTC), netip.MustParseAddr("192.0.2.1")
	rows := []row{{Address: address, Words: []string{}, Data: []byte{}}, {
		key{"é'\t", uuid.UUID{1}}, true, -128, 1<<64 - 1, 1.0 / 3, []byte{0, 255}, at, at, at.Truncate(24 * time.Hour), -49*time.Hour - time.Microsecond,
		[][]*int32{{nil, new(int32(1))}, {new(int32(2)), nil}}, []string{"NULL", "", `a,"\`}, map[string]int{"a": 1}, address, sql.NullString{Valid: true}, &[16]byte{2},
	}}
	expect.NoError(t, mustStart(newJob(t), Sink[row]("every", URL(db.url))).write(rows...))
	db.url += "&datestyle=German&timezone=Asia/Kolkata&bytea_output=escape&extra_float_digits=-5&intervalstyle=iso_8601"
	s := newSourceOf[key, row](db, "every")
	s.RangeBytes = 2048
	run := db.runSource(s, nil)
	db.exec("UPDATE every SET flag = flag")
	expect.NoError(t, run.Count(run.Context.Ctx, 5))
	if got := setsOf[key, row](run); !reflect.DeepEqual(got, slices.Concat(rows, rows)) {
		t.Errorf("got %+v\nwant twice %+v", got, rows)
	}
}

func TestRealSourceOnTheFlinkHost(t *testing.T) {
	db := newDB(t, followedItems)
	db.dropSlotsAtEnd()
	var published sync.Map
	j := stream.NewJob(db.schema)
	source := Open(j, "db", URL(db.url))
	source.source.RangeBytes = 2048
	tables.To(Table[int, item](source, "items"), "out", funcsink.New(func(_ context.Context, batch []connector.Upsert[int, item]) error {
		for _, u := range batch {
			published.Store(u.Key, u.Value != nil)
		}
		return nil
	}))
	g, err := j.Build()
	expect.NoError(t, err)
	job := remote.Job{
		Graph: g, Parallelism: 3, BufferTimeout: time.Millisecond, Logger: slog.New(slog.DiscardHandler),
		Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: 20 * time.Millisecond},
	}
	plan, err := testhost.PlanOf(job)
	expect.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	host := testhost.New(testhost.Config{Plan: plan, Launch: testhost.Goroutines(func(int) remote.Job { return job }), JobID: "source"})
	wait := inBackground(func() error { return host.Run(ctx) })
	defer func() { cancel(); t.Log(wait()) }()
	for _, sql := range []string{"", "TRUNCATE items; INSERT INTO items VALUES (2, ''), (20, '')"} {
		db.exec(sql)
		await(t, "the published rows", func() bool {
			var ids []string
			for id := range 40 {
				if present, _ := published.Load(id); present == true {
					ids = append(ids, fmt.Sprint(id))
				}
			}
			return slices.Equal(ids, db.texts(itemIDs))
		})
	}
	await(t, "the slot", db.slotReached("confirmed_flush_lsn"))
}
