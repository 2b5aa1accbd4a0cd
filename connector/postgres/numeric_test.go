//go:build long

package postgres

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	tables "github.com/weirstream/weir/table"
)

// money counts cents. Its UnmarshalText relies on two decimal places.
type money int64

func (m money) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%d.%02d", m/100, m%100), nil }

func (m *money) UnmarshalText(text []byte) error {
	n, err := strconv.Atoi(strings.Replace(string(text), ".", "", 1))
	*m = money(n)
	return err
}

// printedMoney lacks UnmarshalText.
type printedMoney int64

func (m printedMoney) MarshalText() ([]byte, error) { return money(m).MarshalText() }

type moneyRow struct {
	ID                int
	Amount, Wide      money
	Maybe             sql.Null[money]
	List              []money
	Whole, Free, Int8 money
	Level             slog.Level
}

const moneyTable = `CREATE DOMAIN price AS numeric(15,2); CREATE TABLE more (id int PRIMARY KEY, amount price, wide numeric(15,4),
	maybe numeric(15,2), list price[], whole numeric(15), free numeric, int8 int8, printed price, level price)`

func TestRealMoneyWithTextMethodsInANumericColumn(t *testing.T) {
	type written struct {
		moneyRow
		Printed printedMoney
	}
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, moneyTable)
		row := moneyRow{1, 1234, 5, sql.Null[money]{V: 6, Valid: true}, []money{7}, 1, 2, 3, slog.LevelError}
		expect.NoError(t, mustStartIn[written](m, newJob(t), "more", URL(db.url)).write(written{row, 4}))
		db.expect("SELECT more::text FROM more", "(1,12.34,0.0500,0.06,{0.07},1,2,3,4.00,8.00)")
	})
}

// storedCents has the text of money, but its columns hold the Go number.
type storedCents int64

func (c storedCents) MarshalText() ([]byte, error)     { return money(c).MarshalText() }
func (c *storedCents) UnmarshalText(text []byte) error { return (*money)(c).UnmarshalText(text) }
func (c storedCents) Value() (driver.Value, error)     { return int64(c), nil }

func (c *storedCents) Scan(src any) error {
	var n sql.NullFloat64
	err := n.Scan(src)
	*c = storedCents(n.Float64)
	return err
}

func TestRealValuerAndScannerKeepTheGoNumber(t *testing.T) {
	type row struct {
		ID     int
		Amount storedCents
	}
	db := newDB(t, followedItems+"; "+moneyTable)
	expect.NoError(t, mustStart(newJob(t), UpsertSink[row]("more", URL(db.url))).write(row{1, 1234}))
	db.expect("SELECT amount::text FROM more", "1234.00")
	f := newFollower(db)
	read := serveMore[row](f)
	f.start()
	if got := read(); got.Amount != 1234 {
		t.Errorf("the source reads %d, want 1234", got.Amount)
	}
	f.stop()
}

func TestRealMoneyAsTheKeyOfATableSink(t *testing.T) {
	t.Parallel()
	type offer struct{ Limits *[]*money }
	type upsert = connector.Upsert[money, offer]
	db := newDB(t, "CREATE TABLE offers (price numeric(9,2) PRIMARY KEY, limits numeric(9,2)[]); INSERT INTO offers VALUES (17)")
	sink := mustStart(newJob(t), TableSink[money, offer]("offers", URL(db.url)))
	expect.NoError(t, sink.write(upsert{Key: 1700}, upsert{Key: 1234, Value: &offer{&[]*money{new(money(5)), nil}}}))
	db.expect("SELECT price || ' ' || limits::text FROM offers", "12.34 {0.05,NULL}")
}

func TestRealSourceReadsMoneyFromItsText(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; "+moneyTable+"; INSERT INTO more VALUES (1, 17, 5, 6, '{7}', 1, 2, 3, 4, 8)"))
	read := printed(serveMore[moneyRow](f))
	f.start()
	if got, want := read(), "{1 1700 500 {600 true} [700] 1 2 3 ERROR}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	f.stop()
}

// price is money, except that its text is its Go number while priceIsNumber is true. The source then stores the same
// state as a release that has ignored the text methods.
type price int64

var priceIsNumber atomic.Bool

func (p price) MarshalText() ([]byte, error) {
	if priceIsNumber.Load() {
		return fmt.Append(nil, int64(p)), nil
	}
	return money(p).MarshalText()
}

func (p *price) UnmarshalText(text []byte) error { return (*money)(p).UnmarshalText(text) }

func TestRealSourceReloadsMoneyThatItHasReadAsANumber(t *testing.T) {
	type row struct{ Amount price }
	f := newFollower(newDB(t, followedItems+"; "+moneyTable+`; INSERT INTO more VALUES (1, 17);
		CREATE TABLE tiers (price price PRIMARY KEY, id int, name char(10)); INSERT INTO tiers VALUES (17, 1, 'AIR')`))
	read, tiers := serveMore[row](f), tables.NewView[price, item]()
	serve := f.extend
	f.extend = func(db *Database) {
		serve(db)
		tables.Serve(Table[price, item](db, "tiers"), "tiers", tiers)
	}
	for i, run := range []struct {
		asNumber bool
		want     price
		reloads  int
	}{{true, 17, 0}, {false, 1700, 2}, {false, 1700, 0}} {
		priceIsNumber.Store(run.asNumber)
		log := f.recordLog()
		f.start()
		if got := read().Amount; got != run.want {
			t.Errorf("run %d gives %d, want %d", i+1, got, run.want)
		}
		for _, key := range []price{17, 1700} {
			await(t, "the tiers", func() bool {
				_, found, err := tiers.Get(t.Context(), key)
				return err == nil && found == (key == run.want)
			})
		}
		f.stop()
		log.want(run.reloads, "the stored rows were read")
		log.want(1, "character(10), so a shorter value arrives padded")
	}
}
