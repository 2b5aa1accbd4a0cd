//go:build long

package postgres

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector/postgres/internal/logical"
	"github.com/weirstream/weir/internal/testutil/expect"
	tables "github.com/weirstream/weir/table"
)

// These tests read ordinary schemas as they are.

// largeText is stored apart from its row.
const largeText = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 300) i)"

func (db *testDB) hasVersion(major int) bool {
	return db.texts(fmt.Sprintf("SELECT (current_setting('server_version_num')::int >= %d0000)::text", major))[0] == "true"
}

// newDatabase is newDB in a database of its own.
func newDatabase(t *testing.T, options, setup string) *testDB {
	outer, dir := newDB(t, ""), t.TempDir()
	outer.exec("CREATE DATABASE " + outer.schema + " TEMPLATE template0 " + options)
	t.Cleanup(func() { outer.exec("DROP DATABASE " + outer.schema + " WITH (FORCE)") })
	url, _, _ := strings.Cut(strings.Replace(outer.url, "/postgres?", "/"+outer.schema+"?", 1), "&search_path")
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "url"), []byte(url), 0o600))
	return newDBOn(t, dir, setup)
}

type document struct {
	N    int
	Body string
}

// grade is a field whose negative values cannot be stored.
type grade int

func (g grade) MarshalText() ([]byte, error) {
	if g < 0 {
		return nil, errors.New("the grade is negative")
	}
	return strconv.AppendInt(nil, int64(g), 10), nil
}

func (g *grade) UnmarshalText(text []byte) error {
	n, err := strconv.Atoi(string(text))
	*g = grade(n)
	return err
}

func TestRealSourceCompletesUnchangedLargeValues(t *testing.T) {
	const more = "; CREATE TABLE more (id int PRIMARY KEY, n int, body text); INSERT INTO more VALUES (1, 0, " + largeText + ")"
	want := func(t *testing.T, get func() document, n int) {
		t.Helper()
		await(t, fmt.Sprint("the update ", n), func() bool { return get().N == n })
		if got := get(); len(got.Body) != 9600 {
			t.Errorf("after the update %d the text has %d bytes", n, len(got.Body))
		}
	}
	t.Run("from the stored row", func(t *testing.T) {
		t.Parallel()
		f := newFollower(newDB(t, followedItems+more))
		get := serveMore[document](f)
		f.start().wantLoaded().stop()
		f.exec("UPDATE more SET n = 1")
		f.exec("BEGIN; LOCK more") // No query can read the row.
		f.start()
		want(t, get, 1)
		f.exec("COMMIT; UPDATE more SET id = 2; UPDATE more SET id = 3, n = 2; UPDATE more SET id = 1; UPDATE more SET n = 3")
		want(t, get, 3)
	})
	t.Run("of a row that was set aside", func(t *testing.T) {
		t.Parallel()
		f := newFollower(newDB(t, followedItems+more+"; UPDATE more SET n = NULL"))
		get := serveMore[document](f)
		f.badRecords = t.TempDir()
		f.start().wantLoaded().stop()
		f.start().exec("UPDATE more SET n = 1")
		want(t, get, 1)
	})
	t.Run("of a row that the table could not store", func(t *testing.T) {
		t.Parallel()
		type graded struct {
			N    grade
			Body string
		}
		f := newFollower(newDB(t, followedItems+more))
		get, log := serveMore[graded](f), f.recordLog()
		f.badRecords = t.TempDir()
		f.start().wantLoaded().exec("UPDATE more SET n = -1, body = 'new' || body")
		f.exec("UPDATE more SET n = 1")
		await(t, "the update", func() bool { return get().N == 1 || log.count("the row stays absent") > 0 })
		// The warning precedes the next state of the view.
		await(t, "the end of the first row", func() bool {
			row := get()
			return row.N != 0 || row.Body == ""
		})
		if got := get(); got != (graded{}) {
			t.Errorf("the row has the grade %d and the text %.10q", got.N, got.Body)
		}
		f.exec("UPDATE more SET n = 2, body = 'whole'")
		await(t, "the whole row", func() bool { return get() == graded{2, "whole"} })
	})
	t.Run("of a field that is not stored", func(t *testing.T) {
		t.Parallel()
		type hidden struct {
			N    int
			Body string `avro:"-"`
		}
		f, view := newFollower(newDB(t, followedItems+more)), tables.NewView[int, document]()
		f.extend = func(db *Database) {
			tables.Serve(tables.Map(Table[int, hidden](db, "more"), func(_ int, h hidden) document { return document(h) }), "more", view)
		}
		f.start().wantLoaded().exec("UPDATE more SET n = 1")
		want(t, func() document { row, _, _ := view.Get(t.Context(), 1); return row }, 1)
	})
}

func TestRealSourceTakesTheReplicaIdentityAsItsKey(t *testing.T) {
	for name, setup := range map[string]string{
		"alone":      "CREATE TABLE items (id int NOT NULL, name text, other int); CREATE UNIQUE INDEX key ON items (id) INCLUDE (other)",
		"with more":  "CREATE TABLE items (id int PRIMARY KEY, name text, other int NOT NULL DEFAULT 0); CREATE UNIQUE INDEX key ON items (other, id)",
		"of another": "CREATE TABLE items (id int NOT NULL, name text, other serial, PRIMARY KEY (other, id)); CREATE UNIQUE INDEX key ON items (id)",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, setup+"; ALTER TABLE items REPLICA IDENTITY USING INDEX key"+fillItems))
			f.start().wantLoaded().apply(toastItem, "UPDATE items SET id = id + 20 WHERE id <= 2; UPDATE items SET other = -1; DELETE FROM items WHERE id = 3")
		})
	}
}

func TestRealSourceReadsStoredGeneratedColumns(t *testing.T) {
	f := newFollower(newDB(t, "CREATE TABLE items (id int PRIMARY KEY, other int, name text GENERATED ALWAYS AS (other::text) STORED); INSERT INTO items VALUES (1, 1)"))
	f.start()
	if !f.hasVersion(18) {
		f.wantRefused("is generated", "PostgreSQL 18")
		return
	}
	f.wantLoaded().apply("UPDATE items SET other = 2", "ALTER TABLE items ALTER name SET EXPRESSION AS ((other + 1)::text)")
}

func TestRealSourceReadsMoneyAsANumber(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; CREATE TABLE more (id int PRIMARY KEY, n money, price money); INSERT INTO more VALUES (1, 7, -1234.5)"))
	get := printed(serveMore[moreRow[int64, float64]](f))
	f.start()
	if get() != "{7 -1234.5}" {
		t.Errorf("the row is %s", get())
	}
	f.exec("UPDATE more SET price = 0.05")
	await(t, "the update", func() bool { return get() == "{7 0.05}" })
}

// The job must accept the publication, or name its fault and a remedy that works.
func TestRealSourceUsesThePublicationOfAnAdministrator(t *testing.T) {
	for _, c := range []struct {
		definition, setup, fault string
		version                  int
	}{
		{"FOR ALL TABLES", partitionedItems, "", 14},
		{"FOR ALL TABLES EXCEPT (TABLE unread)", partitionedItems, "", 19},
		{"FOR ALL TABLES EXCEPT (TABLE items)", followedItems, "EXCEPT clause", 19},
		{"FOR ALL TABLES EXCEPT (TABLE items, unread)", partitionedItems, "EXCEPT (TABLE ONLY test_", 19},
		{"FOR ALL TABLES EXCEPT (TABLE root)", followedItems + `; CREATE TABLE root (LIKE items) PARTITION BY RANGE (id);
			ALTER TABLE root ATTACH PARTITION items DEFAULT`, ".root; run", 19},
		{"FOR TABLES IN SCHEMA CURRENT_SCHEMA", partitionedItems, "", 15},
		{"FOR TABLE items WITH (publish_via_partition_root = true)", followedItems, "", 14},
		{"FOR TABLE items (id, name)", followedItems, "", 15},
		{"FOR TABLE items WITH (publish_via_partition_root = true)", partitionedItems, "publish_via_partition_root", 14},
		{"FOR TABLE items WITH (publish = 'insert, update')", followedItems, "omits the operations delete, truncate", 14},
		{"FOR TABLE items (id, other)", followedItems, `without "name"`, 15},
		{"FOR TABLE items WHERE (id > 1)", followedItems, "row filter", 15},
		{"FOR TABLE items", followedItems + "; ALTER TABLE items REPLICA IDENTITY FULL, ADD n int GENERATED ALWAYS AS (id) STORED", "generated columns", 18},
	} {
		t.Run(c.definition, func(t *testing.T) {
			t.Parallel()
			open := newDB
			if strings.HasPrefix(c.definition, "FOR ALL TABLES") {
				open = func(t *testing.T, setup string) *testDB { return newDatabase(t, "", setup) }
			}
			f := newFollower(open(t, c.setup+"; CREATE TABLE unread (n int)"))
			if !f.hasVersion(c.version) {
				return
			}
			f.start().wantLoaded().kill()
			f.awaitInactive()
			f.exec(fmt.Sprintf("DROP PUBLICATION %s; CREATE PUBLICATION %[1]s %s", f.slots()[0].Name, c.definition))
			f.options.Checkpoint.Dir = t.TempDir()
			if c.fault != "" {
				f.start().wantRefused(c.fault)
				_, remedy, _ := strings.Cut(f.err.Error(), "; run: ")
				f.exec(remedy[:strings.LastIndex(remedy, ";")])
			}
			f.start().wantLoaded().apply("INSERT INTO unread VALUES (1); DELETE FROM items WHERE id = 1; UPDATE items SET name = 'new' WHERE id = 12", "TRUNCATE items")
		})
	}
}

// The remedy of the error also brings the changes that the log has omitted meanwhile.
func TestRealSourceReloadsATableThatWasExcepted(t *testing.T) {
	f := newFollower(newDatabase(t, "", followedItems))
	if !f.hasVersion(19) {
		return
	}
	f.start().wantLoaded().kill()
	f.awaitInactive()
	publication := f.slots()[0].Name
	f.exec(fmt.Sprintf("DROP PUBLICATION %s; CREATE PUBLICATION %[1]s FOR ALL TABLES", publication))
	f.options.Checkpoint.Dir = t.TempDir()
	f.start().wantLoaded().checkpoint()
	f.exec("ALTER PUBLICATION " + publication + " SET ALL TABLES EXCEPT (TABLE items)")
	f.wantRefused("EXCEPT clause")
	f.exec("DELETE FROM items WHERE id = 1")
	_, remedy, _ := strings.Cut(f.err.Error(), "; run: ")
	f.exec(remedy[:strings.LastIndex(remedy, ";")])
	f.start().apply("DELETE FROM items WHERE id = 2")
}

func TestRealSourceIgnoresBadBytesInColumnsThatItDoesNotRead(t *testing.T) {
	for encoding, bad := range map[string]string{"SQL_ASCII": `\xe9`, "WIN1252": `\x81`} {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t, "ENCODING "+encoding, followedItems+"; ALTER TABLE items ADD note text")
			db.exec("SET client_encoding = UTF8")
			note := fmt.Sprintf("convert_from('%s', '%s')", bad, encoding)
			db.exec("UPDATE items SET note = " + note + " WHERE id = 1")
			f := newFollower(db).start().wantLoaded()
			f.apply("UPDATE items SET name = 'café' WHERE id = 1", "INSERT INTO items VALUES (20, 'é', 0, "+note+")")
			f.exec("UPDATE items SET name = note WHERE id = 1")
			f.wantRefused("cannot decode its log")
		})
	}
}

// lowerCase is the remedy for a key of the type citext.
type lowerCase string

func (l *lowerCase) UnmarshalText(text []byte) error {
	*l = lowerCase(strings.ToLower(string(text)))
	return nil
}

func TestRealSourceWarnsOfKeysThatTheDatabaseComparesDifferently(t *testing.T) {
	db := newDB(t, followedItems+`; CREATE EXTENSION IF NOT EXISTS citext SCHEMA public; CREATE DOMAIN email AS public.citext;
		CREATE TABLE owners (id email PRIMARY KEY); CREATE TABLE lowered (id public.citext PRIMARY KEY); CREATE TABLE amounts (id numeric PRIMARY KEY);
		CREATE TABLE whole (id numeric PRIMARY KEY); CREATE TABLE codes (id char(3) PRIMARY KEY); CREATE TABLE prices (id numeric(5, 2) PRIMARY KEY);
		CREATE TABLE uses (id text PRIMARY KEY, owner public.citext REFERENCES owners, same char(3) REFERENCES codes, short varchar REFERENCES codes,
			price numeric(5, 1) REFERENCES prices, unread numeric REFERENCES amounts, plain numeric)`)
	db.url += ",public"
	f := newFollower(db)
	f.extend = func(db *Database) {
		for _, name := range []string{"owners", "amounts", "codes", "prices"} {
			logical.AddTable[string, struct{}](db.source, name)
		}
		logical.AddTable[lowerCase, struct{}](db.source, "lowered")
		logical.AddTable[int, struct{}](db.source, "whole")
		logical.AddTable[string, struct {
			Owner                     sql.NullString
			Same, Short, Price, Plain *string
		}](db.source, "uses")
	}
	log := f.recordLog()
	f.start().wantLoaded().stop()
	log.want(5, "UnmarshalText makes")
	log.want(2, "compared as citext")
	log.want(1, `amounts\" is compared as numeric, so the database takes 7.0 and 7`)
	log.want(1, `column \"short\"`)
	log.want(1, `column \"price\"`)
}
