//go:build long

package postgres

import (
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/observe"
	tables "github.com/weirstream/weir/table"
)

func TestRealSourceBalanceCountsTheRecordsOfOtherTables(t *testing.T) {
	f := newFollower(newDB(t, followedItems))
	f.exec("CREATE TABLE more (id int PRIMARY KEY, name text); INSERT INTO more SELECT i, i FROM generate_series(1, 100) i")
	f.extend = func(db *Database) { tables.Serve(Table[int, item](db, "more"), "more", nil) }
	f.start().wantLoaded().checkpoint()
	report := f.recorder.Report()
	text := strings.Join(observe.BalanceLines(observe.ByCall(&report)), "\n")
	// The load of each table ends with a record that changes no row.
	want := regexp.MustCompile(`db-items +117 in, 15 out, 101 for other tables.*\n +Out counts changes of rows`)
	if !want.MatchString(text) {
		t.Errorf("the balances do not match %q:\n%s", want, text)
	}
}
