//go:build long

package postgres

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

var copySeeds = flag.Int("copy-seeds", 3, "number of seeds of TestRealSlowSourceCopiesADatabase")

// copierVariable makes the test binary run the job. It has the arguments of runCopier, separated by spaces.
const copierVariable = "WEIR_TEST_SOURCE_COPIER"

// All tables have the default replica identity. The balances always add up to 0, and the wallets with
// negative ids never change. pulse shows how far the copy has come.
const copiedSchema = `CREATE TYPE mood AS ENUM ('calm', 'busy'); CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TYPE pair AS (n int, s text);
	CREATE FUNCTION large(seed int) RETURNS text LANGUAGE sql AS $$ SELECT string_agg(md5(seed || '.' || i), '') FROM generate_series(1, 100) i $$;
	CREATE TABLE every (id uuid PRIMARY KEY, n int NOT NULL, flag bool, small int2, big int8, exact numeric(30, 4), single real, double float8, cash money,
		code char(4), label varchar(20), body text, data bytea, at timestamptz, local timestamp, day date, clock time, span interval, doc jsonb, raw json,
		numbers int[], words text[], address inet, hardware macaddr, mood mood, count positive, pair pair, period tstzrange, bits varbit, place point, terms tsvector);
	CREATE TABLE readings (at timestamptz, meter int, n int NOT NULL, body text, PRIMARY KEY (at, meter)) PARTITION BY RANGE (at);
	CREATE TABLE wallets (id int PRIMARY KEY, n int NOT NULL, body text);
	CREATE TABLE pulse (id int PRIMARY KEY, n int NOT NULL, body text); INSERT INTO pulse VALUES (1, 0);
	INSERT INTO wallets SELECT i, 0, CASE WHEN i % 2 = 0 THEN large(i) END FROM generate_series(-100, 1500) i;
	CREATE TABLE every_copy (LIKE every INCLUDING INDEXES); CREATE TABLE readings_copy (LIKE readings INCLUDING INDEXES);
	CREATE TABLE wallets_copy (LIKE wallets INCLUDING INDEXES); CREATE TABLE pulse_copy (LIKE pulse INCLUDING INDEXES);
	CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'the unchanged row % is written again', OLD.id; END $$;
	CREATE TRIGGER still BEFORE UPDATE OR DELETE ON wallets_copy FOR EACH ROW WHEN (OLD.id < 0) EXECUTE FUNCTION refuse()`

// insertEvery takes a number. Every fifth row has only NULLs.
const insertEvery = `INSERT INTO every (id, n) SELECT md5(i::text)::uuid, i FROM (SELECT %[1]d i) s WHERE i %% 5 = 0 ON CONFLICT DO NOTHING;
	INSERT INTO every SELECT md5(i::text)::uuid, i, i %% 2 = 0, -i, i::int8 << 40, i / 7.0, i / 3.0, i / 9.0::float8, (-i * 12.34)::money, 'c', e'é\t' || i,
		large(i), decode(large(i) || large(-i), 'hex'),
		CASE WHEN i %% 7 = 1 THEN '9999-12-31 23:59:59-05' ELSE '2026-03-01 10:00:00.5+02'::timestamptz + i * interval '1 hour' END, '1999-12-31 23:59:59.999999', date '2026-01-01' - i,
		time '12:00' + i * interval '1 s', i * interval '1 min', jsonb_build_object('text', large(i), 'n', i), '{"a":  [1, null]}',
		CASE WHEN i %% 3 = 0 THEN '{}' ELSE ARRAY[i, NULL] END, ARRAY['', 'NULL', large(i)],
		'192.0.2.1', '08:00:2b:01:02:03', 'busy', i + 1, ROW(i, 'a,"b')::pair, tstzrange('2026-01-01', NULL), B'101', point(i, 0.5), 'a:1 b:2'
	FROM (SELECT %[1]d i) s ON CONFLICT DO NOTHING`

type (
	everyType struct {
		N                                         int32
		Flag                                      *bool
		Small                                     sql.NullInt16
		Big, Count                                *int64
		Single                                    *float32
		Double                                    *float64
		Body                                      sql.NullString
		Data                                      []byte
		At, Local, Day                            *time.Time
		Span                                      *time.Duration
		Doc, Raw                                  json.RawMessage
		Numbers                                   []*int32
		Words                                     []string
		Address                                   *netip.Addr
		Exact, Cash, Code, Label, Clock, Hardware *string
		Mood, Pair, Period, Bits, Place, Terms    *string
	}
	readingKey struct {
		At    time.Time
		Meter int32
	}
	counted struct {
		N    int32
		Body *string
	}
)

func copyTable[K comparable, V any](db *Database, name string) {
	tables.To(Table[K, V](db, name), name+"-copy", TableSink[K, V](name+"_copy"))
}

func runCopier(t *testing.T, arguments string) {
	var url, dir, slot string
	var parallelism int
	var copiesEvery bool
	_, err := fmt.Sscan(arguments, &url, &dir, &slot, &parallelism, &copiesEvery)
	expect.NoError(t, err)
	expect.NoError(t, jobtest.Job(t, local.Options{
		Parallelism: parallelism, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: dir, Interval: 30 * time.Millisecond},
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	}, func(j *stream.Job) {
		db := Open(j, "db")
		db.source.SlotPatience = 0
		db.source.RangeBytes = 32 << 10
		db.source.CatalogPeriod = 300 * time.Millisecond
		db.source.ReloadPause = 100 * time.Millisecond
		copyTable[readingKey, counted](db, "readings")
		copyTable[int, counted](db, "wallets")
		copyTable[int, counted](db, "pulse")
		if copiesEvery {
			copyTable[uuid.UUID, everyType](db, "every")
		}
	}).Run(jobcontext.With(t.Context(), func(c *jobcontext.Values) {
		c.Postgres = jobcontext.Postgres{URL: func() string { return url }, SlotName: slot}
	})))
}

// copyTest changes a database at random while a process copies it.
type copyTest struct {
	*testDB
	random *rand.Rand
	dir    string
	// The partitions of readings are for the days from oldest up to next.
	oldest, next, pulse int
	copiesEvery         bool

	job *exec.Cmd
	// output is valid once ended is closed.
	output bytes.Buffer
	ended  chan struct{}
}

func (c *copyTest) start() {
	c.job, c.ended = exec.CommandContext(c.t.Context(), os.Args[0], "-test.run=^TestRealSourceCopiesADatabase$"), make(chan struct{})
	c.job.Env = append(os.Environ(), fmt.Sprint(copierVariable, "=", c.url, " ", c.dir, " ", c.schema, " ", 1+c.random.IntN(3), " ", c.copiesEvery))
	c.job.Stdout, c.job.Stderr = &c.output, &c.output
	expect.NoError(c.t, c.job.Start())
	go func() {
		_ = c.job.Wait() // The job never ends by itself, which check finds.
		close(c.ended)
	}()
}

func (c *copyTest) kill() {
	_ = c.job.Process.Kill() // The process may have ended.
	<-c.ended
}

// check fails if the job has ended, or if the copy has a part of a transaction.
func (c *copyTest) check() {
	select {
	case <-c.ended:
		c.t.Fatal("the job has ended")
	default:
	}
	if got := c.texts("SELECT count(*) || ' ' || coalesce(sum(n), 0) FROM wallets_copy")[0]; got != "0 0" && got != "1601 0" {
		c.t.Fatalf("the number and the sum of the copied wallets are %s", got)
	}
}

func day(n int) string {
	return fmt.Sprintf("(timestamptz '2026-01-01 00:00+00' + interval '%d days')", n)
}

func (c *copyTest) addPartition(attached bool) {
	bounds := fmt.Sprintf("FOR VALUES FROM (%s) TO (%s)", day(c.next), day(c.next+1))
	rows := fmt.Sprintf("INSERT INTO day%d SELECT %s + i * interval '1 hour', i, 0, large(i) FROM generate_series(0, 20) i", c.next, day(c.next))
	if attached {
		c.exec(fmt.Sprintf("CREATE TABLE day%d (LIKE readings); %s; ALTER TABLE readings ATTACH PARTITION day%[1]d %[3]s", c.next, rows, bounds))
	} else {
		c.exec(fmt.Sprintf("CREATE TABLE day%d PARTITION OF readings %s; %s", c.next, bounds, rows))
	}
	c.next++
}

func (c *copyTest) someDay() int { return c.oldest + c.random.IntN(c.next-c.oldest) }

func (c *copyTest) update() {
	n, other := c.random.IntN(1000), c.random.IntN(1000)
	wallet := func(n int) string {
		return fmt.Sprintf("(SELECT id FROM wallets WHERE id >= 0 ORDER BY id OFFSET %d LIMIT 1)", n)
	}
	reading := fmt.Sprintf("(at, meter) = (SELECT at, meter FROM readings ORDER BY 1, 2 OFFSET %d LIMIT 1)", n%60)
	row := fmt.Sprintf("id = (SELECT id FROM every ORDER BY 1 OFFSET %d LIMIT 1)", n%30)
	unique := c.random.Int32N(1<<30) + 10_000
	transfer := fmt.Sprintf("UPDATE wallets SET n = n + 5 WHERE id = %s; UPDATE wallets SET n = n - 5 WHERE id = %s", wallet(n), wallet(other))
	statements := []string{
		transfer, transfer, transfer,
		fmt.Sprintf("UPDATE wallets SET body = large(%d) WHERE id = %s", other, wallet(n)),
		fmt.Sprintf("UPDATE wallets SET id = %d WHERE id = %s", unique, wallet(n)),
		fmt.Sprintf("UPDATE wallets SET id = %d WHERE id = %s; UPDATE wallets SET id = -id WHERE id = %[1]d; UPDATE wallets SET id = 1 - id WHERE id = -%[1]d", unique, wallet(n)),
		"UPDATE readings SET n = n + 1 WHERE " + reading,
		fmt.Sprintf("UPDATE readings SET body = large(%d) WHERE %s", other, reading),
		fmt.Sprintf("UPDATE readings SET at = %s, meter = %d WHERE %s", day(c.someDay()), unique, reading),
		fmt.Sprintf("INSERT INTO readings VALUES (%s, %d, 0, large(%d))", day(c.someDay()), unique, n),
		"DELETE FROM readings WHERE " + reading,
		fmt.Sprintf(insertEvery, n),
		"UPDATE every SET n = n + 1, flag = NOT flag WHERE " + row,
		fmt.Sprintf("UPDATE every SET body = large(%d), words = NULL WHERE %s", other, row),
		fmt.Sprintf("UPDATE every SET id = md5('%d')::uuid WHERE %s", unique, row),
		"DELETE FROM every WHERE " + row,
	}
	c.exec(statements[c.random.IntN(len(statements))])
}

func (c *copyTest) maintain() {
	switch choice := c.random.IntN(9); {
	case choice < 2 || c.next-c.oldest < 3:
		c.addPartition(choice%2 == 0)
	case choice == 2:
		c.exec(fmt.Sprint("DROP TABLE day", c.oldest))
		c.oldest++
	case choice == 3:
		c.exec(fmt.Sprint("ALTER TABLE readings DETACH PARTITION day", c.oldest))
		c.oldest++
	case choice == 4:
		c.exec(fmt.Sprint("TRUNCATE day", c.someDay()))
	case choice == 5:
		c.exec(fmt.Sprint("VACUUM FULL every, day", c.someDay()))
	case choice == 6:
		c.exec("ALTER TABLE every ALTER small TYPE int2 USING small / 2")
	default: // The reload that follows must not disturb the wallets.
		c.exec("ALTER TABLE wallets ALTER n TYPE int")
	}
}

// catchUp goes on updating until the copy has the changes so far.
func (c *copyTest) catchUp() {
	c.pulse++
	c.exec(fmt.Sprint("UPDATE pulse SET n = ", c.pulse))
	await(c.t, "the copy", func() bool {
		c.update()
		c.check()
		return len(c.texts(fmt.Sprint("SELECT '' FROM pulse_copy WHERE n = ", c.pulse))) > 0
	})
}

func testCopy(t *testing.T, seed uint64, rounds int) {
	c := &copyTest{testDB: newDB(t, copiedSchema), random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir()}
	c.dropSlotsAtEnd()
	for i := range 40 {
		c.exec(fmt.Sprintf(insertEvery, i))
		if i < 4 {
			c.addPartition(false)
		}
	}
	c.start()
	defer func() {
		c.kill()
		if t.Failed() {
			t.Log(c.output.String())
		}
		t.Log(strings.Count(c.output.String(), "is reloaded"), "reloads,", strings.Count(c.output.String(), "reading from PostgreSQL"), "starts")
	}()
	for round := range rounds {
		c.maintain()
		for range c.random.IntN(100) {
			c.update()
			c.check()
		}
		if c.random.IntN(3) > 0 {
			c.catchUp()
		}
		if gains := round == rounds/2; gains || c.random.IntN(3) == 0 {
			c.kill()
			c.maintain()
			c.copiesEvery = c.copiesEvery || gains
			c.start()
		}
	}
	for _, name := range []string{"every", "readings", "wallets"} {
		await(t, "an equal copy of "+name, func() bool {
			c.check()
			return len(c.texts(fmt.Sprintf("SELECT '' FROM (SELECT t::text FROM %s t) a FULL JOIN (SELECT t::text FROM %[1]s_copy t) b ON a.t = b.t WHERE a.t IS NULL OR b.t IS NULL", name))) == 0
		})
	}
}

func TestRealSourceCopiesADatabase(t *testing.T) {
	if arguments := os.Getenv(copierVariable); arguments != "" {
		runCopier(t, arguments)
		return
	}
	testCopy(t, 0, 6)
}

func TestRealSlowSourceCopiesADatabase(t *testing.T) {
	for seed := range uint64(*copySeeds) {
		t.Run(fmt.Sprint("seed=", seed+1), func(t *testing.T) { testCopy(t, seed+1, 60) })
	}
}
