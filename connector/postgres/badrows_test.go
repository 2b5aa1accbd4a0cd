//go:build long

package postgres

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// strictTable rejects rows in every way that the server has.
const strictTable = `CREATE TABLE names (name text PRIMARY KEY); INSERT INTO names VALUES ('good'), ('bad'), ('raise');
	CREATE TABLE items (id int PRIMARY KEY, name text CHECK (name <> 'bad') REFERENCES names DEFERRABLE INITIALLY DEFERRED);
	CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'refused' USING ERRCODE = 'U0001'; END $$;
	CREATE TRIGGER refuse AFTER INSERT ON items FOR EACH ROW WHEN (NEW.name = 'raise') EXECUTE FUNCTION refuse()`

func TestRealBadRowIsIdentified(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, strictTable)
		for name, want := range map[string]string{"bad": "check constraint", "unknown": "foreign key", "raise": "refused", "a\x00": "NUL"} {
			t.Run(want, func(t *testing.T) {
				err := mustStartIn[item](m, newJob(t), "items", URL(db.url)).write(item{1, "good"}, item{7, name}, item{3, "good"})
				wantFatal(t, err, want, "postgres.DeadLetterTable")
				if m == twoPhaseMode && want == "check constraint" {
					wantFatal(t, err, "pg_prepared_xacts")
				}
				if e, ok := errors.AsType[*connector.RecordError](err); !ok || e.Key != "7" || e.EventTime != 2000 {
					t.Errorf("got %v", err)
				}
			})
		}
		db.expect(itemIDs)
	})
}

func TestRealDeadLetters(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, strictTable)
		a := mustStartIn[item](m, newJob(t), "items", URL(db.url), DeadLetterTable("dead"))
		expect.NoError(t, a.write(item{1, "good"}, item{2, "bad"}, item{3, "\xff\x00"}, item{4, "unknown"}, item{5, "raise"}, item{6, "good"}))
		expect.NoError(t, a.write(item{1 << 40, "good"}))
		db.expect(itemIDs, "1", "6")
		db.expect(`SELECT concat_ws(' ', key, extract(epoch FROM event_time)::int, record->>'name', job,
				substring(reason FROM 'check constraint|NUL|foreign key|refused|range')) FROM dead ORDER BY key::bigint`,
			"2 2 bad job check constraint", `3 3 \xff\x00 job NUL`, "4 4 unknown job foreign key", "5 5 raise job refused", "1099511627776 1 good job range")
		if dead, skipped := a.counter(connector.DeadLetteredCounter), a.counter(connector.SkippedCounter); dead != 5 || skipped != 5 {
			t.Errorf("%d dead letters and %d skipped records are counted, want 5", dead, skipped)
		}
	})
}

func TestRealManyBadRows(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, itemsTable)
		records, bad := make([]item, 3*searchRows), 0
		for i := range records {
			records[i] = (item{i, strconv.Itoa(i)})
			if i%500 == 0 || i > 5000 && i < 5200 {
				records[i].Name = "bad"
				bad++
			}
		}
		expect.NoError(t, mustStartIn[item](m, newJob(t), "items", URL(db.url), DeadLetterTable("dead")).write(records...))
		db.expect("SELECT count(*)::text FROM items UNION ALL SELECT count(DISTINCT key)::text FROM dead UNION ALL SELECT count(*)::text FROM dead",
			strconv.Itoa(len(records)-bad), strconv.Itoa(bad), strconv.Itoa(bad))
	})
}

func TestRealDeadLetterInDatabaseThatIsNotUTF8(t *testing.T) {
	t.Parallel()
	db := newDB(t, "")
	db.exec("CREATE DATABASE " + db.schema + " ENCODING 'LATIN1' TEMPLATE template0")
	t.Cleanup(func() { db.exec("DROP DATABASE " + db.schema + " WITH (FORCE)") })
	latin := &testDB{t: t, url: db.url + "&client_encoding=UTF8&dbname=" + db.schema}
	latin.conn = latin.connect()
	defer closeConn(latin.conn)
	latin.exec("CREATE SCHEMA " + db.schema + "; " + itemsTable)
	expect.NoError(t, mustStart(newJob(t), Sink[item]("items", URL(latin.url), DeadLetterTable("dead"))).write(item{1, "é"}, item{2, "€"}))
	latin.expect(itemIDs, "1")
	latin.expect("SELECT record::text FROM dead", `{"id":"2","name":"\u20ac"}`)
}

func TestRealDeadLetterTableReleasesTheLog(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable), newJob(t)
	a := mustStart(j, Sink[item]("items", URL(db.url)))
	logged := a.mustPrepare(item{1, "a"}, item{1, "b"}, item{2, "c"})
	wantFatal(t, a.commit(logged), "duplicate key")
	for range 2 {
		mustStart(j, Sink[item]("items", URL(db.url), DeadLetterTable("dead")), logged...)
		db.expect("SELECT name FROM items ORDER BY id", "a", "c")
		db.expect("SELECT record->>'name' FROM dead", "b")
	}
}

func TestRealMalformedTextIsABadRow(t *testing.T) {
	t.Parallel()
	db := newDB(t, "CREATE EXTENSION ltree; CREATE EXTENSION hstore")
	for typ, texts := range map[string][2]string{"tsvector": {"ok", "'open"}, "ltree": {"a.b", "a..b"}, "hstore": {"a=>b", "a=>"}, "ltree[]": {"{a}", "{a..b}"}} {
		for _, m := range []mode{writeAheadMode, upsertMode, twoPhaseMode} {
			db.exec("DROP TABLE IF EXISTS items, dead; CREATE TABLE items (id int PRIMARY KEY, name " + typ + ")")
			a := mustStartIn[item](m, newJob(t), "items", URL(db.url), DeadLetterTable("dead"))
			expect.NoError(t, a.write(item{1, texts[0]}, item{2, texts[1]}, item{3, texts[0]}))
			db.expect(itemIDs, "1", "3")
			db.expect("SELECT key FROM dead", "2")
		}
	}
}

func TestRealPolicyViolationIsABadRow(t *testing.T) {
	t.Parallel()
	db := newDB(t, itemsTable+"; ALTER TABLE items ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON items USING (id <> 2)")
	role := db.schema
	db.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'other'; GRANT ALL ON SCHEMA " + role + " TO " + role + "; GRANT ALL ON items TO " + role)
	t.Cleanup(func() { db.exec("DROP OWNED BY " + role + "; DROP ROLE " + role) })
	a := mustStart(newJob(t), UpsertSink[item]("items", URL(db.url+"&password=other&user="+role), DeadLetterTable("dead")))
	expect.NoError(t, a.write(items(1, 2, 3)...))
	db.expect(itemIDs, "1", "3")
	db.expect("SELECT key FROM dead", "2")
}

func TestRealExhaustedSequenceMakesNoDeadLetters(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		for _, typ := range []string{"integer", "bigint"} {
			db := newDB(t, itemsTable+"; ALTER TABLE items ADD n serial; ALTER SEQUENCE items_n_seq AS "+typ+" RESTART 2147483646")
			t.Run(typ, func(t *testing.T) {
				wantFatal(t, mustStartIn[item](m, newJob(t), "items", URL(db.url), DeadLetterTable("dead")).write(items(1, 2, 3)...), client.SequenceRemedy)
			})
			db.expect("SELECT key FROM dead")
		}
	})
}

func TestRealWidenedColumnMakesNoDeadLetters(t *testing.T) {
	type row struct {
		ID   uint64
		Rate float64
		List []int
	}
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, "CREATE TABLE t (id int PRIMARY KEY, rate real, list smallint[])")
		a := mustStartIn[row](m, newJob(t), "t", URL(db.url), DeadLetterTable("dead"))
		expect.NoError(t, a.write(row{ID: 1}, row{ID: 1 << 32}))
		db.exec("ALTER TABLE t ALTER id TYPE bigint, ALTER rate TYPE float8, ALTER list TYPE int[]")
		expect.NoError(t, a.write(row{ID: 2}, row{1 << 33, 0.1, []int{70000}}))
		db.exec("ALTER TABLE t ALTER id TYPE numeric")
		expect.NoError(t, a.write(row{ID: 1 << 63}))
		db.expect("SELECT concat_ws(' ', id, rate, list) FROM t ORDER BY id", "1 0", "2 0", "8589934592 0.1 {70000}", "9223372036854775808 0")
		db.expect("SELECT key FROM dead", "4294967296")
	})
}

func TestRealWidenedColumnKeepsValuesThatFitTheOldType(t *testing.T) {
	type row struct {
		ID    int
		Rate  float64
		Rates []float64
	}
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, "CREATE TABLE t (id int PRIMARY KEY, rate real, rates real[])")
		a := mustStartIn[row](m, newJob(t), "t", URL(db.url))
		db.exec("ALTER TABLE t ALTER rate TYPE float8, ALTER rates TYPE float8[]")
		expect.NoError(t, a.write(row{1, 1234567.125, nil}, row{2, 1 << 30, []float64{1 << 30}}))
		db.expect("SELECT concat_ws(' ', rate, rates) FROM t ORDER BY id", "1234567.125", "1073741824 {1073741824}")
	})
}

func TestRealChangedDateRestartsTheJob(t *testing.T) {
	type row struct {
		ID   int
		Day  time.Time
		Days []time.Time
		At   time.Time
	}
	midnight := time.Date(2026, 1, 2, 0, 0, 0, 0, time.FixedZone("", -3600))
	eachMode(t, func(t *testing.T, m mode) {
		db, j := newDB(t, "CREATE TABLE t (id int PRIMARY KEY, day date, days date[], at timestamptz); SET TimeZone = 'UTC'"), newJob(t)
		r := row{0, midnight, []time.Time{midnight}, midnight}
		for _, change := range []string{"day TYPE timestamptz", "days TYPE timestamptz[]", "at TYPE date"} {
			wantWarnings := j.recordWarnings()
			a := mustStartIn[row](m, j, "t", URL(db.url))
			db.exec("ALTER TABLE t ALTER " + change)
			if m == writeAheadMode {
				expect.NoError(t, a.write(r))
				wantWarnings("from or to a date")
				db.exec("DELETE FROM t")
			}
			if err := a.write(r); !errors.Is(err, errDateChanged) || errors.Is(err, connector.ErrFatal) {
				t.Fatalf("%s: got %v, want a restart", change, err)
			}
		}
		expect.NoError(t, mustStartIn[row](m, j, "t", URL(db.url)).write(r))
		db.expect("SELECT concat_ws('|', day, days[1], at) FROM t", "2026-01-02 01:00:00+00|2026-01-02 01:00:00+00|2026-01-02")
	})
}

func TestRealChangedDateKeyLosesNoDeletion(t *testing.T) {
	t.Parallel()
	type row struct {
		Day  time.Time
		Gone bool
	}
	db := newDB(t, "CREATE TABLE t (day date PRIMARY KEY, gone bool)")
	j := newJob(t)
	day := time.Unix(0, 0).UTC()
	sink := UpsertSink[row]("t", URL(db.url), DeleteWhen(func(r row) bool { return r.Gone }))
	a := mustStart(j, sink)
	db.exec("ALTER TABLE t ALTER day TYPE timestamp")
	rows := []row{{day, false}, {day.Add(time.Hour), false}, {day, true}}
	if a.write(rows...) != nil {
		expect.NoError(t, mustStart(j, sink).write(rows...))
	}
	db.expect("SELECT day::text FROM t", "1970-01-01 01:00:00")
}
