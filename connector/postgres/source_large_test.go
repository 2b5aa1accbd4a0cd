//go:build long

package postgres

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tcpproxy"
)

const largeName = "UPDATE items SET name = repeat('0123456789', %d / 10) WHERE id = %d"

func TestRealSourceRefusesWhatCannotFitInMemory(t *testing.T) {
	for _, c := range []struct {
		bytes int
		want  []string
	}{
		{3 << 20, []string{`column "name"`, "it has 3.0 MiB", "1/4 of the process's memory"}},
		{5 << 20, []string{"a row of 5.0 MiB", "1/2 of the process's memory"}},
	} {
		t.Run(fmt.Sprint(c.bytes), func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, followedItems))
			f.memory = 8 << 20
			f.start().wantLoaded().checkpoint()
			f.exec(fmt.Sprintf(largeName, c.bytes, 1))
			f.wantRefused(c.want...)
			f.options.Fresh = true
			f.start().wantRefused(c.want...)
			f.options.Fresh, f.memory = false, 32<<20
			f.start().wantLoaded()
		})
	}
}

func TestRealSourceCutsOffAPageOfLargeRows(t *testing.T) {
	db := newDB(t, followedItems+"; UPDATE items SET name = repeat(id::text, 1500000)")
	f := newFollower(db)
	f.start().wantLoaded().stop()
	f.start().wantLoaded()
}

// Before PostgreSQL 18, (a, b) <= (x, y) ends the scan of an index only where a > x.
func TestRealSourceReadsTheIndexOfACompositeKeyOnce(t *testing.T) {
	type key struct{ Tenant, ID int }
	type row struct{ Name string }
	const rows, ranges = 40_000, 10
	db := newDB(t, fmt.Sprintf(`CREATE TABLE items (tenant int, id int, name varchar(1000), PRIMARY KEY (tenant, id)) WITH (autovacuum_enabled = off);
		ALTER TABLE items REPLICA IDENTITY FULL; INSERT INTO items SELECT (i > 100)::int, i, repeat('x', 1000) FROM generate_series(1, %d) i; ANALYZE items`, rows))
	number := func(sql string) int64 {
		n, err := strconv.ParseInt(db.texts(sql)[0], 10, 64)
		expect.NoError(t, err)
		return n
	}
	s := newSourceOf[key, row](db, "items")
	s.RangeBytes = number("SELECT pg_relation_size('items')::text") / ranges
	// A session reports its statistics at the latest when it ends.
	const fetched = "SELECT idx_tup_fetch::text FROM pg_stat_user_indexes WHERE relid = 'items'::regclass"
	const blocks = "SELECT (idx_blks_hit + idx_blks_read)::text FROM pg_statio_user_indexes WHERE relid = 'items'::regclass"
	closeConn(db.conn)
	db.conn = db.connect()
	await(t, "the statistics of the insertion", func() bool { return number(blocks) > 0 })
	before, run := number(blocks), db.runSource(s, nil)
	expect.NoError(t, run.Close())
	if len(setsOf[key, row](run)) != rows {
		t.Errorf("the source has read %d of %d rows", len(setsOf[key, row](run)), rows)
	}
	await(t, "the statistics of the snapshot", func() bool { return number(fetched) >= rows })
	if read, size := number(blocks)-before, number("SELECT (pg_relation_size('items_pkey') / 8192)::text"); read > 3*size {
		t.Errorf("the snapshot has read %d blocks of an index that has %d", read, size)
	}
}

// Each row needs several times the source's patience to arrive.
func TestRealSlowSourceReadsLargeRowsOverASlowLink(t *testing.T) {
	t.Parallel()
	f := newFollower(newDB(t, followedItems+"; "+fmt.Sprintf(largeName, 1_000_000, 1)))
	proxy := tcpproxy.New(t, f.address())
	proxy.Throttle(100_000)
	f.through(proxy.Address)
	f.extend = func(db *Database) { db.source.Patience, db.source.CatalogPeriod = 3*time.Second, time.Second }
	f.start().wantLoaded().apply(fmt.Sprintf(largeName, 1_000_000, 2))
}

// Before PostgreSQL 16, the server sends nothing while it decodes the rewrite of any table. A locked catalog
// makes it as silent on every version, and for as long as the test needs.
func TestRealSlowSourceWaitsForASilentSender(t *testing.T) {
	t.Parallel()
	f := newFollower(newDBOn(t, newPrivateServer(t).dir, followedItems))
	f.extend = func(db *Database) { db.source.Patience, db.source.CatalogPeriod = 2*time.Second, time.Hour }
	sender := f.start().wantLoaded().sender()
	locker := f.connect()
	defer closeConn(locker)
	f.exec("BEGIN; INSERT INTO items VALUES (20, 'late')")
	_, err := locker.Exec(t.Context(), "BEGIN; LOCK pg_publication")
	expect.NoError(t, err)
	f.exec("COMMIT")
	f.awaitProblem("is still working") // A wait becomes a problem after more than the source's patience.
	closeConn(locker)
	f.apply("DELETE FROM items WHERE id = 1")
	if f.sender() != sender {
		t.Errorf("process %s has replaced process %s", f.sender(), sender)
	}
}
