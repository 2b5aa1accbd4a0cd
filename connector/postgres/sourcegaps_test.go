//go:build long

package postgres

import (
	"testing"
)

// PostgreSQL 18 rejects updates if the replica identity has a generated column that is not published.
func TestRealSourceKeepsGeneratedColumnsUpdatable(t *testing.T) {
	const generated = followedItems + "; ALTER TABLE items ADD twice int GENERATED ALWAYS AS (2 * id) "
	f := newFollower(newDB(t, generated+"STORED")).start().wantLoaded()
	f.apply("UPDATE items SET name = 'new'")
	if f.texts("SHOW server_version_num")[0] >= "180000" {
		f = newFollower(newDB(t, generated+"VIRTUAL"))
		f.start().wantRefused("virtual generated column")
		f.exec("UPDATE items SET name = 'new'")
	}
}

func TestRealSourceRecommendsNoIdentityThatBreaksUpdates(t *testing.T) {
	f := newFollower(newDB(t, followedItems+"; ALTER TABLE items REPLICA IDENTITY DEFAULT"))
	if f.texts("SHOW server_version_num")[0] < "150000" {
		t.Skip("the server has no column lists")
	}
	f.exec("CREATE PUBLICATION " + f.schema + " FOR TABLE items (id, name)")
	defer f.exec("DROP PUBLICATION " + f.schema)
	f.start().wantRefused("would reject updates", "publication "+f.schema)
}
