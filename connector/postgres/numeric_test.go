//go:build long

package postgres

import (
	"database/sql"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/jobcontext"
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
		const asText = "12.34,0.0500,0.06,{0.07}"
		for form, want := range map[string]string{"": asText, "text": asText, "number": "1234.00,5.0000,6.00,{7.00}"} {
			db, j := newDB(t, moneyTable), newJob(t)
			var log strings.Builder
			logged := health.NewContext(j.base.Ctx, health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil))))
			j.base.Ctx = jobcontext.With(logged, func(v *jobcontext.Values) { v.Postgres.NumericForm = form }) //nolint:fatcontext // Each iteration has its own job.
			row := moneyRow{1, 1234, 5, sql.Null[money]{V: 6, Valid: true}, []money{7}, 1, 2, 3, slog.LevelError}
			expect.NoError(t, mustStartIn[written](m, j, "more", URL(db.url)).write(written{row, 4}))
			db.expect("SELECT more::text FROM more", "(1,"+want+",1,2,3,4.00,8.00)")
			if n := strings.Count(log.String(), "postgres.numeric-form=number"); form == "" && n != 4 || form != "" && n != 0 {
				t.Errorf("the form %q has the log %s", form, &log)
			}
		}
	})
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

// With the form number, the source stores the same state as the releases without that key.
func TestRealSourceReloadsMoneyThatItHasReadAsANumber(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; "+moneyTable+`; INSERT INTO more VALUES (1, 17, 5, 6, '{7}', 1, 2, 3, 4, 8);
		CREATE TABLE tiers (price price PRIMARY KEY, id int, name char(10)); INSERT INTO tiers VALUES (17, 1, 'AIR')`))
	read, tiers := printed(serveMore[moneyRow](f)), tables.NewView[money, item]()
	serve := f.extend
	f.extend = func(db *Database) {
		serve(db)
		tables.Serve(Table[money, item](db, "tiers"), "tiers", tiers)
	}
	for _, run := range []struct {
		form, row         string
		key               money
		reloads, warnings int
	}{
		{"number", "17 5 {6 true} [7]", 17, 0, 0},
		{"", "1700 500 {600 true} [700]", 1700, 2, 5},
		{"text", "1700 500 {600 true} [700]", 1700, 0, 0},
	} {
		f.settings.NumericForm = run.form
		log := f.recordLog()
		f.start()
		if got, want := read(), "{1 "+run.row+" 1 2 3 ERROR}"; got != want {
			t.Errorf("the form %q gives %s, want %s", run.form, got, want)
		}
		for _, key := range []money{17, 1700} {
			await(t, "the tiers", func() bool {
				_, found, err := tiers.Get(t.Context(), key)
				return err == nil && found == (key == run.key)
			})
		}
		f.stop()
		log.want(run.reloads, "the stored rows were read")
		log.want(run.warnings, "postgres.numeric-form=number")
		log.want(1, "character(10), so a shorter value arrives padded")
	}
}
