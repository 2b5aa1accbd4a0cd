//go:build long

package postgres

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRealGoldenTables(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db, j := newDB(t, string(stored(t, "tables-v1.sql"))), newJob(t)
		s, err := newConfig(m, reflect.TypeFor[item](), "items", []Option{URL(db.url)}).newSession(t.Context(), j.context(0, 1))
		expect.NoError(t, err)
		expect.NoError(t, s.connect(t.Context()))
		defer s.close()
		markers, operator := catalog.TableName{Schema: db.schema, Name: "weir_markers"}, j.context(0, 1).OperatorID
		marker, err := readMarker(t.Context(), s, markers, writeahead.Key{Lineage: "logged", Operator: operator})
		expect.NoError(t, err)
		proof, err := newestProof(t.Context(), s, markers, transactionID{lineage: "prepared", operator: shortID(operator), attempt: 1})
		expect.NoError(t, err)
		if marker != 1000001 || proof != 1 {
			t.Errorf("the marker is %d and the committed checkpoint %d, want 1000001 and 1", marker, proof)
		}
		expect.NoError(t, mustStartIn[item](m, j, "items", URL(db.url), DeadLetterTable("dead")).write(item{5, "good"}, item{6, "bad"}))
		db.expect(itemIDs, "1", "3", "5")
		db.expect("SELECT key FROM dead ORDER BY key", "2", "4", "6")
	})
}
