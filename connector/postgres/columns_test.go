//go:build long

package postgres

import (
	"database/sql"
	"errors"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type audit struct{ CreatedBy string }

// binaryRow has only columns that are copied in the binary format.
type binaryRow struct {
	*audit
	ID      int8
	Flag    bool
	Small   uint8
	Big     uint64 `db:"Odd \"name\"; --"`
	Single  float32
	Double  float64 `json:"dbl"`
	Text    string
	Mood    string
	Bytes   []byte
	UUID    [16]byte
	Doc     map[string]any
	Raw     string
	Day     time.Time
	Local   time.Time
	At      *time.Time
	Maybe   sql.NullInt32
	Skipped func() `db:"-"`
}

// textRow adds columns that need the text format.
type textRow struct {
	binaryRow
	Price   cents
	Exact   pgtype.Numeric
	Tags    []*string
	Matrix  [][]int
	Times   []time.Time
	Moods   []string
	Wait    time.Duration
	Address netip.Addr
}

const allTypesTable = `CREATE TYPE mood AS ENUM ('ok', 'sad'); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
	CREATE TABLE "All.Types" (id positive PRIMARY KEY, created_by varchar(5), flag bool, small smallint, "Odd ""name""; --" bigint,
		single real, dbl float8, text text, mood mood, bytes bytea, uuid uuid, doc jsonb, raw json, day date, local timestamp, at timestamptz, maybe int,
		price numeric, exact numeric, tags text[], matrix positive[], times timestamptz[], moods mood[], wait interval, address inet,
		serial bigint GENERATED ALWAYS AS IDENTITY, twice int GENERATED ALWAYS AS (id * 2) STORED) PARTITION BY RANGE (id);
	CREATE TABLE part PARTITION OF "All.Types" DEFAULT; SET TimeZone = 'UTC'`

func TestRealTypes(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, allTypesTable)
		table := db.schema + `."All.Types"`
		zone := time.FixedZone("", 3600)
		at := time.Date(1969, 12, 31, 23, 59, 59, 123456789, zone)
		full := binaryRow{
			audit: &audit{"ann"}, ID: 1, Flag: true, Small: 255, Big: math.MaxInt64, Single: 0.1, Double: math.Inf(-1), Text: "\\.\t\\N\r\né'", Mood: "sad",
			Bytes: []byte{0, '\\'}, UUID: [16]byte{0: 0xab, 15: 1}, Doc: map[string]any{"a": "\n\ufffd"}, Raw: `[1, 2]`,
			Day: time.Date(1999, 3, 1, 0, 0, 0, 0, zone), Local: time.Date(-43, 3, 15, 12, 0, 0, 0, time.UTC), At: &at, Maybe: sql.NullInt32{Int32: -7, Valid: true},
		}
		expect.NoError(t, mustStartIn[binaryRow](m, newJob(t), table, URL(db.url)).write(full, binaryRow{ID: 2, Mood: "ok", Raw: "0"}))
		more := &textRow{
			binaryRow: full, Price: 1999, Tags: []*string{new(`a,"b\`), nil, new("NULL")}, Matrix: [][]int{{1, 2}, {3, 4}}, Times: []time.Time{at},
			Moods: []string{}, Wait: 90 * time.Minute, Address: netip.MustParseAddr("192.0.2.1"),
		}
		more.ID = 3
		expect.NoError(t, more.Exact.Scan("12345678901234567890.123"))
		expect.NoError(t, mustStartIn[*textRow](m, newJob(t), table, URL(db.url)).write(more))

		const wantFull = "ann|t|255|9223372036854775807|0.1|-Infinity|\\.\t\\N\r\né'|sad|\\x005c|ab000000-0000-0000-0000-000000000001|{\"a\": \"\\n\ufffd\"}|[1, 2]|" +
			"1999-03-01|0044-03-15 12:00:00 BC|1969-12-31 22:59:59.123456+00|-7"
		db.expect(`SELECT concat_ws('|', created_by, flag, small, "Odd ""name""; --", single, dbl, text, mood, bytes, uuid, doc, raw, day, local, at, maybe) FROM "All.Types" ORDER BY id`,
			wantFull, "f|0|0|0|0||ok|00000000-0000-0000-0000-000000000000|0|0001-01-01|0001-01-01 00:00:00", wantFull)
		db.expect(`SELECT concat_ws('|', price, exact, tags, matrix, times, moods, wait, address, twice) FROM "All.Types" WHERE id = 3`,
			`19.99|12345678901234567890.123|{"a,\"b\\",NULL,"NULL"}|{{1,2},{3,4}}|{"1969-12-31 22:59:59.123456+00"}|{}|01:30:00|192.0.2.1|6`)
	})
}

func TestRealLongTextIsNotTruncated(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, "CREATE DOMAIN code AS varchar(3); CREATE TABLE items (id int PRIMARY KEY, name code)")
		wantFatal(t, mustStartIn[item](m, newJob(t), "items", URL(db.url)).write(item{1, "abcd"}), "too long")
	})
}

func TestRealChecksAtStart(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, itemsTable+`; CREATE VIEW a_view AS TABLE items; CREATE TABLE no_name (id int PRIMARY KEY);
			CREATE TABLE wrong_type (id bool PRIMARY KEY, name text); CREATE TABLE required (id int PRIMARY KEY, name text, more int NOT NULL);
			CREATE TABLE generated (id int PRIMARY KEY GENERATED ALWAYS AS IDENTITY, name text)`)
		check := func(want, table string, opts ...Option) {
			t.Helper()
			_, err := startIn[item](m, newJob(t), table, append([]Option{URL(db.url)}, opts...)...)
			wantFatal(t, err, want)
			if strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "weir-secret") {
				t.Errorf("the error shows the password: %v", err)
			}
		}
		check(`"Items" does not exist`, "Items")
		check("is not a table", "a_view")
		check(`field Name has no column`, "no_name")
		check(`does not fit column "id" of type boolean`, "wrong_type")
		check(`column "more"`, "required")
		check("is generated", "generated")
		check(`the key is ("other")`, "items", Key("other"))
		check("choose another table with postgres.DeadLetterTable", "items", DeadLetterTable("no_name"))
		check("read-only", "items", URL(db.url+"&default_transaction_read_only=on"))
		check("password authentication failed", "items", URL(strings.Replace(db.url, "weir-secret", "hunter2", 1)))
		check("is invalid", "items", URL(db.url+"&hunter2=x"))

		role := db.schema
		db.exec("DROP TABLE IF EXISTS weir_markers")
		db.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'hunter2'; GRANT USAGE ON SCHEMA " + role + " TO " + role)
		t.Cleanup(func() { db.exec("DROP OWNED BY " + role + "; DROP ROLE " + role) })
		asRole := URL(strings.Replace(db.url, "weir:weir-secret", role+":hunter2", 1))
		check("run GRANT", "items", asRole)
		db.exec("GRANT SELECT, INSERT, UPDATE ON items TO " + role)
		check("CREATE TABLE", "items", asRole, DeadLetterTable("dead"))
		db.exec("GRANT CREATE ON SCHEMA " + role + " TO " + role)
		expect.NoError(t, mustStartIn[item](m, newJob(t), "items", asRole).write(items(1)...))
		db.expect(itemIDs, "1")
	})
}

func TestRealUpsert(t *testing.T) {
	t.Parallel()
	type row struct {
		Region *string
		Amount string
		Name   string
	}
	db := newDB(t, "CREATE TABLE t (region text, amount numeric, name text, kept int DEFAULT 1, UNIQUE (amount, region), UNIQUE (name) DEFERRABLE)")
	for want, opts := range map[string][]Option{"no primary key": nil, "CREATE UNIQUE INDEX": {Key("region")}, "deferrable": {Key("name")}} {
		_, err := start(newJob(t), UpsertSink[row]("t", append(opts, URL(db.url))...))
		wantFatal(t, err, want)
	}
	a := mustStart(newJob(t), UpsertSink[row]("t", URL(db.url), Key("region", "amount"), BatchSize(4), BatchDelay(time.Minute)))
	if got := a.writer.(connector.TimedFlusher).FlushDelay(); got != time.Minute {
		t.Errorf("the delay is %v", got)
	}
	eu, us := new("eu"), new("us")
	const query = "SELECT concat_ws(' ', region, name, kept) FROM t ORDER BY region"
	expect.NoError(t, a.writer.Write([]row{{eu, "1", "a"}, {us, "1", "b"}, {eu, "1", "c"}}, make([]int64, 3)))
	db.expect(query)
	expect.NoError(t, a.writer.Write([]row{{us, "1.0", "d"}}, make([]int64, 1)))
	db.expect(query, "eu c 1", "us d 1")
	db.exec("UPDATE t SET kept = 2")
	expect.NoError(t, a.write(row{eu, "1", "e"}))
	db.expect(query, "eu e 2", "us d 2")
	err := a.write(row{nil, "1", "f"})
	if e, ok := errors.AsType[*connector.RecordError](err); !ok || e.Key != "region=NULL, amount=1" {
		t.Errorf("a NULL key gives %v", err)
	}
}

func TestRealDurations(t *testing.T) {
	t.Parallel()
	type row struct{ Wait time.Duration }
	db := newDB(t, "CREATE TABLE t (wait interval)")
	expect.NoError(t, mustStart(newJob(t), Sink[row]("t", URL(db.url))).write(row{math.MinInt64}, row{-time.Second}, row{time.Hour}, row{math.MaxInt64}))
	db.expect("SELECT wait::text FROM t ORDER BY t.wait", "-2562047:47:16.854775", "-00:00:01", "01:00:00", "2562047:47:16.854775")
}

func TestRealNilSliceInANotNullColumn(t *testing.T) {
	type row struct {
		ID                      int
		Flags, Domain, Nullable []string
		Bytes, Text             []byte
		List                    []int
		Object                  map[string]int
		Elements                [][]byte
		Pointer                 *[]string
	}
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, `CREATE DOMAIN words AS text[] NOT NULL; CREATE TABLE r (id int PRIMARY KEY, flags text[] NOT NULL, domain words, nullable text[],
			bytes bytea NOT NULL, text text NOT NULL, list json NOT NULL, object jsonb NOT NULL, elements bytea[] NOT NULL, pointer text[] NOT NULL)`)
		sink := mustStartIn[row](m, newJob(t), "r", URL(db.url))
		expect.NoError(t, sink.write(row{ID: 1, Elements: [][]byte{nil}, Pointer: new([]string)}))
		db.expect("SELECT r::text FROM r", `(1,{},{},,"\\x","",[],{},{NULL},{})`)
		if err := sink.write(row{ID: 2}); err == nil || !strings.Contains(err.Error(), `"pointer"`) {
			t.Errorf("a nil pointer gives %v, want an error for its column", err)
		}
	})
}
