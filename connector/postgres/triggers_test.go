//go:build long

package postgres

import (
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// withTrigger returns the statements that create the table items with a trigger for each row.
func withTrigger(table, when, body string) string {
	return table + "; CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN " + body + "; RETURN NEW; END $$;" +
		"CREATE TRIGGER f " + when + " INSERT ON items FOR EACH ROW EXECUTE FUNCTION f()"
}

func TestRealRowsThatATriggerDropsAreCounted(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, withTrigger(itemsTable, "BEFORE", "IF NEW.id = 2 THEN RETURN NULL; END IF"))
		a := mustStartIn[item](m, newJob(t), "items", URL(db.url), DeadLetterTable("dead"))
		expect.NoError(t, a.write(append(items(1, 2, 3), item{4, "bad"})...))
		db.expect(itemIDs, "1", "3")
		if dead, skipped := a.counter(connector.DeadLetteredCounter), a.counter(connector.SkippedCounter); dead != 1 || skipped != 2 {
			t.Errorf("%d dead letters and %d skipped records are counted, want 1 and 2", dead, skipped)
		}
	})
}

func TestRealUpsertOfExistingKeysSkipsNothing(t *testing.T) {
	t.Parallel()
	type key struct{ ID int }
	a := mustStart(newJob(t), UpsertSink[key]("items", URL(newDB(t, itemsTable+"; INSERT INTO items VALUES (1)").url)))
	expect.NoError(t, a.write(key{1}, key{2}))
	if skipped := a.counter(connector.SkippedCounter); skipped != 0 {
		t.Errorf("%d records are counted as skipped", skipped)
	}
}

func TestRealRulesAreRefused(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, itemsTable)
		a := mustStartIn[item](m, newJob(t), "items", URL(db.url))
		db.exec("CREATE RULE r AS ON INSERT TO items DO INSTEAD NOTHING")
		wantFatal(t, a.write(items(1)...), "has rules")
		_, err := startIn[item](m, newJob(t), "items", URL(db.url))
		wantFatal(t, err, "has rules", `"r"`)
		db.exec("ALTER TABLE items DISABLE RULE r")
		expect.NoError(t, mustStartIn[item](m, newJob(t), "items", URL(db.url)).write(items(2)...))
		db.expect(itemIDs, "2")
	})
}

func TestRealBrokenTriggerMakesNoDeadLetters(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, withTrigger("CREATE TABLE items (id int PRIMARY KEY, name tsvector)", "BEFORE", "EXECUTE 'no statement'"))
		wantFatal(t, mustStartIn[item](m, newJob(t), "items", URL(db.url), DeadLetterTable("dead")).write(items(1, 2)...), "syntax error")
		db.expect("SELECT key FROM dead")
	})
}

func TestRealTwoPhaseConflictInTriggerIsFatal(t *testing.T) {
	t.Parallel()
	for _, body := range []string{"UPDATE total SET n = n + 1", "INSERT INTO total VALUES (7) ON CONFLICT DO NOTHING"} {
		db := newDB(t, withTrigger(itemsTable+"; CREATE TABLE total (n int PRIMARY KEY); INSERT INTO total VALUES (0)", "AFTER", body))
		j, sink := newJob(t), TwoPhaseSink[item]("items", URL(db.url), DeadLetterTable("dead"))
		a := mustStart(j, sink)
		other, err := sink.NewWriter(j.context(1, 2))
		expect.NoError(t, err)
		t.Cleanup(func() { expect.NoError(t, other.Close()) })
		a.mustPrepare(items(1)...)
		expect.NoError(t, other.Write(items(2, 3), make([]int64, 2)))
		_, err = other.PreCommit(j.checkpoint)
		wantFatal(t, err, "use postgres.Sink")
	}
}
