//go:build long

package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/writeahead"
)

func testAcceptance[C any](t *testing.T, definition string, newSink func(string, ...Option) connector.Sink[item, C], opts ...Option) {
	serverDir(t)
	t.Parallel()
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[item, C] {
		db := newDB(t, definition)
		return connectortest.SinkCase[item, C]{
			Sink:       func() connector.Sink[item, C] { return newSink("items", append(opts, URL(db.url))...) },
			Record:     func(n int) item { return items(n)[0] },
			Idempotent: true,
			Read: func() ([]int, error) {
				rows, _ := db.conn.Query(t.Context(), "SELECT id FROM items")
				return pgx.CollectRows(rows, pgx.RowTo[int])
			},
		}
	})
}

// tableWithoutKey lets duplicates show.
const tableWithoutKey = "CREATE TABLE items (id int, name text)"

func TestRealAcceptanceWriteAhead(t *testing.T) {
	testAcceptance(t, tableWithoutKey, Sink[item], LogOptions(writeahead.SegmentBytes(100)))
}

func TestRealAcceptanceUpsert(t *testing.T) { testAcceptance(t, itemsTable, UpsertSink[item]) }

func TestRealAcceptanceTwoPhase(t *testing.T) { testAcceptance(t, tableWithoutKey, TwoPhaseSink[item]) }

func TestRealAcceptanceMulti(t *testing.T) {
	testAcceptance(t, "CREATE TABLE parents (id int PRIMARY KEY, name text); CREATE TABLE items (id int REFERENCES parents, name text)",
		func(table string, opts ...Option) connector.Sink[item, writeahead.Committable] {
			return MultiSink([]Target[item]{UpsertInto("parents", itself[item]), InsertInto(table, itself[item])}, opts...)
		})
}
