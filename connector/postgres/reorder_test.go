//go:build long

package postgres

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// member is a row of the table members. A test chooses the type and the constraints of the column name.
type member struct {
	Name   string
	Parent *int
}

type memberChange = connector.Upsert[int, member]

func named(id int, name string) memberChange {
	return memberChange{Key: id, Value: &member{Name: name}}
}

func childOf(id int, name string, parent int) memberChange {
	return memberChange{Key: id, Value: &member{name, &parent}}
}

func membersTable(name, parent string) string {
	return "CREATE TABLE members (id int PRIMARY KEY, parent int " + parent + ", name " + name + "); "
}

// partitionedMembers has the unique index only in its partition rest.
func partitionedMembers(name string) string {
	return "CREATE TABLE members (id int PRIMARY KEY, parent int, name " + name + ") PARTITION BY RANGE (id); CREATE TABLE rest PARTITION OF members (UNIQUE (name)) DEFAULT; "
}

const (
	memberRows = "SELECT concat_ws(' ', id, name, parent) FROM members ORDER BY id"
	// postsTable lacks the end of its foreign key.
	postsTable = "CREATE TABLE posts (member int REFERENCES members "
)

func startMembers(t *testing.T, db *testDB, opts ...Option) *attempt[memberChange, writeahead.Committable] {
	return mustStart(newJob(t), TableSink[int, member]("members", append(opts, URL(db.url))...))
}

func TestRealRowsSwapAUniqueValue(t *testing.T) {
	t.Parallel()
	const cascade, restrict = postsTable + "ON DELETE CASCADE)", postsTable + "ON DELETE RESTRICT)"
	for name, c := range map[string]struct{ column, setup, a, b string }{
		"nullable":    {"text UNIQUE", cascade, "a", "b"},
		"text":        {"text NOT NULL UNIQUE CHECK (name LIKE '%@%')", cascade, "a@x", "b@x"},
		"short text":  {"varchar(8) NOT NULL UNIQUE", restrict, "aaaaaaaa", "bbbbbbbb"},
		"number":      {"int NOT NULL UNIQUE CHECK (name > 0)", cascade, "1", "2"},
		"last number": {"smallint NOT NULL UNIQUE", cascade, "32766", "32767"},
		"date":        {"date NOT NULL UNIQUE", cascade, "2026-01-01", "2026-01-02"},
		"timestamp":   {"timestamp NOT NULL UNIQUE", cascade, "2026-01-01 00:00:00", "2026-01-02 00:00:00"},
		"uuid":        {"uuid NOT NULL UNIQUE", cascade, "00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002"},
		"exclusion":   {"int4range NOT NULL, EXCLUDE USING gist (name WITH &&)", cascade, "[1,3)", "[3,5)"},
		"expression":  {"text NOT NULL", cascade + "; CREATE UNIQUE INDEX ON members (lower(name)) WHERE parent IS NULL", "a", "b"},
		"generated":   {`text NOT NULL, "Lower name" text GENERATED ALWAYS AS (lower(name)) STORED UNIQUE`, cascade, "a", "b"},
		"deferrable":  {"bool NOT NULL UNIQUE DEFERRABLE", cascade, "t", "f"},
		"no spare":    {"text NOT NULL UNIQUE CHECK (name IN ('a', 'b'))", "CREATE TABLE posts (member int)", "a", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newDB(t, membersTable(c.column, "")+c.setup)
			a := startMembers(t, db)
			expect.NoError(t, a.write(named(1, c.a), named(2, c.b)))
			db.exec("INSERT INTO posts VALUES (1), (2)")
			expect.NoError(t, a.write(named(1, c.b), named(2, c.a)))
			db.expect(memberRows, "1 "+c.b, "2 "+c.a)
			db.expect("SELECT count(*)::text FROM posts", "2")
		})
	}
}

// No temporary value fits the column, and a deletion would lose data.
func TestRealImpossibleSwapNamesTheConstraint(t *testing.T) {
	t.Parallel()
	const function = "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'; "
	for _, setup := range []string{
		postsTable + "ON DELETE CASCADE)",
		"ALTER TABLE members ADD added serial",
		function + "CREATE TRIGGER t AFTER DELETE ON members FOR EACH ROW EXECUTE FUNCTION f()",
	} {
		db, j := newDB(t, membersTable("bool NOT NULL CONSTRAINT u UNIQUE", "")+setup), newJob(t)
		sink := TableSink[int, member]("members", URL(db.url))
		a := mustStart(j, sink)
		expect.NoError(t, a.write(named(1, "t"), named(2, "f")))
		logged := a.mustPrepare(named(1, "f"), named(2, "t"))
		err := a.commit(logged)
		wantFatal(t, err, "DEFERRABLE")
		if strings.Contains(err.Error(), "DeadLetterTable") || strings.Contains(err.Error(), "bad-records") {
			t.Errorf("the error advises dropping a valid row: %v", err)
		}
		db.exec("ALTER TABLE members DROP CONSTRAINT u, ADD UNIQUE (name) DEFERRABLE")
		mustStart(j, sink, logged...)
		db.expect(memberRows, "1 f", "2 t")
	}
}

func TestRealReferencesFollowASwappedValue(t *testing.T) {
	t.Parallel()
	const follows = " ON UPDATE CASCADE)"
	for name, setup := range map[string]string{
		"nullable":  membersTable("text UNIQUE", "") + "CREATE TABLE posts (id int, author text REFERENCES members (name)" + follows,
		"generated": membersTable("text, login text GENERATED ALWAYS AS (lower(name)) STORED UNIQUE", "") + "CREATE TABLE posts (id int, author text REFERENCES members (login)" + follows,
		"partition": partitionedMembers("text") + "CREATE TABLE posts (id int, author text REFERENCES rest (name)" + follows,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newDB(t, setup)
			a := startMembers(t, db)
			expect.NoError(t, a.write(named(1, "a"), named(2, "b")))
			db.exec("INSERT INTO posts VALUES (1, 'a'), (2, 'b')")
			expect.NoError(t, a.write(named(1, "b"), named(2, "a")))
			db.expect("SELECT concat_ws(' ', id, author) FROM posts ORDER BY id", "1 b", "2 a")
		})
	}
}

func TestRealSwapDoesNotCascadeFromAPartition(t *testing.T) {
	t.Parallel()
	db := newDB(t, partitionedMembers("bool NOT NULL")+"CREATE TABLE posts (member int REFERENCES rest ON DELETE CASCADE)")
	a := startMembers(t, db)
	expect.NoError(t, a.write(named(1, "t"), named(2, "f")))
	db.exec("INSERT INTO posts VALUES (1), (2)")
	err := a.write(named(1, "f"), named(2, "t"))
	db.expect("SELECT count(*)::text FROM posts", "2")
	wantFatal(t, err, "DEFERRABLE")
}

// The column parent holds the name of another row.
func TestRealCascadingUpdateDoesNotChangeAWrittenRow(t *testing.T) {
	t.Parallel()
	db := newDB(t, membersTable("int NOT NULL UNIQUE", "REFERENCES members (name) ON UPDATE CASCADE"))
	a := startMembers(t, db)
	expect.NoError(t, a.write(named(1, "10"), named(2, "20"), childOf(3, "30", 10), childOf(4, "40", 20)))
	expect.NoError(t, a.write(childOf(3, "30", 20), childOf(4, "40", 10), named(1, "20"), named(2, "10")))
	db.expect(memberRows, "1 20", "2 10", "3 30 20", "4 40 10")
	expect.NoError(t, a.write(named(1, "50"), named(2, "20"), childOf(3, "30", 50), childOf(4, "40", 20)))
	db.expect(memberRows, "1 50", "2 20", "3 30 50", "4 40 20")
}

// The trigger rules out a temporary value for a deleted row.
func TestRealDeletedRowOfATreeHandsOverItsValue(t *testing.T) {
	t.Parallel()
	db := newDB(t, membersTable("text NOT NULL UNIQUE", "REFERENCES members ON DELETE CASCADE")+`CREATE TABLE seen (name text);
		CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO seen VALUES (OLD.name); RETURN NULL; END';
		CREATE TRIGGER t AFTER DELETE ON members FOR EACH ROW EXECUTE FUNCTION f()`)
	a := startMembers(t, db)
	expect.NoError(t, a.write(named(1, "a"), childOf(2, "b", 1), named(3, "c"), childOf(4, "d", 3), childOf(5, "e", 4), childOf(6, "f", 5)))
	// Row 3 can go only after row 5 has moved to row 7, which needs the name of row 1.
	expect.NoError(t, a.write(named(8, "c"), childOf(5, "e", 7), named(7, "a"), memberChange{Key: 1}, memberChange{Key: 2}, memberChange{Key: 3}, memberChange{Key: 4}))
	db.expect(memberRows, "5 e 7", "6 f 5", "7 a", "8 c")
	db.expect("SELECT name FROM seen ORDER BY 1", "a", "b", "c", "d")
}

func TestRealDeletionDoesNotCascadeToARowWhoseMoveIsADeadLetter(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]memberChange{
		"check":          childOf(3, "bad", 5),
		"conflict":       childOf(3, "e", 5),
		"missing parent": childOf(3, "c", 99),
		"encoding":       childOf(3, "\x00", 5),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newDB(t, membersTable("text NOT NULL UNIQUE CHECK (name <> 'bad')", "REFERENCES members ON DELETE CASCADE"))
			a := startMembers(t, db, DeadLetterTable("dead"))
			expect.NoError(t, a.write(named(1, "a"), childOf(2, "b", 1), childOf(3, "c", 2), childOf(4, "d", 3), named(5, "e"), childOf(6, "f", 1), childOf(7, "g", 6)))
			expect.NoError(t, a.write(memberChange{Key: 6}, memberChange{Key: 1}, move, memberChange{Key: 7}, memberChange{Key: 2}))
			db.expect(memberRows, "1 a", "2 b 1", "3 c 2", "4 d 3", "5 e")
			db.expect("SELECT concat_ws(' ', key, reason LIKE '%ON DELETE CASCADE%') FROM dead ORDER BY key", "1 t", "2 t", "3 f")
		})
	}
}

func TestRealCascadeToARowThatTheJobHasNotDeletedIsReported(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, membersTable("text", "REFERENCES members ON DELETE CASCADE")), newJob(t)
	wantWarnings := j.recordWarnings()
	a := mustStart(j, TableSink[int, member]("members", URL(db.url)))
	expect.NoError(t, a.write(named(1, "a"), childOf(2, "b", 1), named(3, "c"), childOf(4, "d", 3)))
	expect.NoError(t, a.write(memberChange{Key: 1}, memberChange{Key: 2}, memberChange{Key: 3}))
	db.expect(memberRows)
	wantWarnings("ON DELETE CASCADE", "deletions=1 firstKey=3")
}

func TestRealTreeWithAForeignKeyOfAPartition(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ sink, from, to string }{
		{"members", "members", "members"}, {"members", "rest", "rest"}, {"members", "rest", "members"}, {"rest", "members", "members"},
	} {
		t.Run(c.sink+" "+c.from+" "+c.to, func(t *testing.T) {
			t.Parallel()
			db := newDB(t, partitionedMembers("text")+"ALTER TABLE "+c.from+" ADD FOREIGN KEY (parent) REFERENCES "+c.to+" ON DELETE CASCADE")
			a := mustStart(newJob(t), TableSink[int, member](c.sink, URL(db.url)))
			expect.NoError(t, a.write(named(1, "a"), childOf(2, "b", 1), childOf(3, "c", 2), named(4, "d")))
			expect.NoError(t, a.write(memberChange{Key: 1}, childOf(2, "b", 5), named(5, "a")))
			db.expect(memberRows, "2 b 5", "3 c 2", "4 d", "5 a")
		})
	}
}

// The column parent holds the name of another row.
func TestRealDeletionDoesNotChangeARowThatRefersToItsSuccessor(t *testing.T) {
	t.Parallel()
	for _, action := range []string{"SET NULL", "CASCADE"} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			db := newDB(t, membersTable("int NOT NULL UNIQUE", "REFERENCES members (name) ON DELETE "+action))
			a := startMembers(t, db)
			expect.NoError(t, a.write(named(1, "10")))
			expect.NoError(t, a.write(memberChange{Key: 1}, named(2, "10"), childOf(3, "30", 10)))
			db.expect(memberRows, "2 10", "3 30 10")
		})
	}
}

func TestRealTriggersSeeNoTemporaryValueOfAHandover(t *testing.T) {
	t.Parallel()
	db := newDB(t, membersTable("text NOT NULL UNIQUE", "")+`CREATE TABLE seen (name text);
		CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO seen VALUES (NEW.name); RETURN CASE WHEN length(OLD.name) = 1 THEN NEW END; END';
		CREATE TRIGGER t BEFORE UPDATE ON members FOR EACH ROW EXECUTE FUNCTION f()`)
	a := startMembers(t, db)
	expect.NoError(t, a.write(named(1, "a")))
	expect.NoError(t, a.write(named(2, "a"), named(1, "b")))
	db.expect("SELECT name FROM seen", "b")
	wantFatal(t, a.write(named(1, "a"), named(2, "b")), "would keep a temporary value")
	db.expect(memberRows, "1 b", "2 a")
}

func TestRealOnlyTheInvalidRowsOfASwapAreDeadLetters(t *testing.T) {
	t.Parallel()
	db := newDB(t, membersTable("text NOT NULL UNIQUE CHECK (name <> 'bad')", "REFERENCES members"))
	a := startMembers(t, db, DeadLetterTable("dead"))
	expect.NoError(t, a.write(named(1, "a"), named(2, "b"), named(3, "c"), named(4, "d"), named(5, "e"), named(6, "f")))
	// Row 5 cannot take the value of row 6, and so keeps the value that row 4 wants.
	expect.NoError(t, a.write(named(1, "b"), named(7, "c"), named(8, "bad"), childOf(9, "g", 99), named(2, "a"), named(4, "e"), named(5, "f")))
	db.expect(memberRows, "1 b", "2 a", "3 c", "4 d", "5 e", "6 f")
	db.expect("SELECT key FROM dead ORDER BY key", "4", "5", "7", "8", "9")
}

func TestRealLaterChangeSupersedesAPostponedRow(t *testing.T) {
	t.Parallel()
	db := newDB(t, membersTable("text NOT NULL UNIQUE", ""))
	a := startMembers(t, db)
	expect.NoError(t, a.write(named(1, "a")))
	changes := []memberChange{named(2, "a"), named(3, "a")}
	for i := range searchRows {
		changes = append(changes, memberChange{Key: 10 + i})
	}
	expect.NoError(t, a.write(append(changes, named(1, "b"), named(2, "c"), memberChange{Key: 3})...))
	db.expect(memberRows, "1 b", "2 c")
}

func TestRealForeignKeyBetweenTwoTableSinks(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable+"; "+membersTable("text", "REFERENCES items")), newJob(t)
	a := mustStart(j, TableSink[int, member]("members", URL(db.url)))
	logged := a.mustPrepare(childOf(1, "a", 7))
	const remedy = "options=-csession_replication_role%3Dreplica"
	err := a.commit(logged)
	wantFatal(t, err, remedy)
	if strings.Contains(err.Error(), "DeadLetterTable") {
		t.Errorf("the error advises dropping a valid row: %v", err)
	}
	mustStart(j, TableSink[int, member]("members", URL(db.url+"&"+remedy)), logged...)
	db.expect(memberRows, "1 a 7")
}

// No order helps these rows, so the error must not wait for a statement for each of them.
func TestRealMissingRowOfAnotherTableEndsTheJobAtOnce(t *testing.T) {
	t.Parallel()
	db := newDB(t, itemsTable+"; "+membersTable("text UNIQUE", "REFERENCES items")+`CREATE SEQUENCE statements;
		CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM nextval('statements'); RETURN NULL; END$$;
		CREATE TRIGGER t BEFORE INSERT ON members EXECUTE FUNCTION f()`)
	var changes []memberChange
	for id := range 256 {
		changes = append(changes, childOf(id, fmt.Sprint(id), 7))
	}
	wantFatal(t, startMembers(t, db).write(changes...), "drop the foreign key")
	db.expect("SELECT (last_value < 20)::text FROM statements", "true")
}

func TestRealLongSearchForAnOrderIsReported(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, membersTable("text UNIQUE", "")), newJob(t)
	wantWarnings := j.recordWarnings()
	var changes []memberChange
	for id := range manyRejections {
		changes = append(changes, named(id, "a"))
	}
	wantFatal(t, mustStart(j, TableSink[int, member]("members", URL(db.url))).write(changes...), "members_name_key")
	wantWarnings("reject many rows", "members_name_key")
}

func TestRealTableSinkDoesNotWaitForAPartitionThatItDoesNotWrite(t *testing.T) {
	t.Parallel()
	db := newDB(t, partitionedMembers("text")+"CREATE TABLE old PARTITION OF members (UNIQUE (name)) FOR VALUES FROM (100) TO (200)")
	a := startMembers(t, db)
	db.exec("BEGIN; LOCK TABLE old")
	defer db.exec("ROLLBACK")
	expect.NoError(t, a.write(named(1, "a")))
	db.expect("SELECT name FROM rest", "a")
}

// Each checkpoint leads from one valid state to another. Its changes arrive in random order from three subtasks.
func TestRealTableSinkAcceptsEveryValidState(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		table string
		sizes []int
	}{
		"no action":  {membersTable("int NOT NULL UNIQUE", "REFERENCES members"), []int{8, 8, 8, 8, 8, 8, 200, 200, 3}},
		"cascade":    {membersTable("text NOT NULL UNIQUE", "REFERENCES members ON DELETE CASCADE"), []int{8, 8, 8, 8, 8, 8, 200, 200, 3}},
		"restrict":   {membersTable("text UNIQUE", "REFERENCES members ON DELETE RESTRICT"), []int{8, 8, 8, 8, 8, 8, 200, 200, 3}},
		"set null":   {membersTable("text NOT NULL UNIQUE", "REFERENCES members ON DELETE SET NULL"), []int{8, 8, 8, 8, 8, 8, 50, 50, 3}},
		"chunks":     {membersTable("text NOT NULL UNIQUE", "REFERENCES members") + "CREATE INDEX ON members (parent)", []int{2 * searchRows, 2 * searchRows}},
		"partitions": {partitionedMembers("text NOT NULL"), []int{8, 8, 200, 200}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newDB(t, c.table)
			j := newJob(t)
			random := rand.New(rand.NewPCG(1, 2))
			sink := TableSink[int, member]("members", URL(db.url), LogOptions(writeahead.MaxBatchBytes(1)))
			a := mustStart(j, sink)
			var writers []connector.Writer[memberChange, writeahead.Committable]
			for i := range 3 {
				w, err := sink.NewWriter(j.context(i, 3))
				expect.NoError(t, err)
				t.Cleanup(func() { expect.NoError(t, w.Close()) })
				writers = append(writers, w)
			}
			var state map[int]memberChange
			for _, size := range c.sizes {
				next := randomMembers(random, state, size)
				for _, id := range random.Perm(slices.Max(c.sizes)) {
					if next[id].Value != state[id].Value {
						expect.NoError(t, writers[id%3].Write([]memberChange{{Key: id, Value: next[id].Value}}, []int64{0}))
					}
				}
				j.checkpoint++
				var logged []writeahead.Committable
				for _, w := range writers {
					expect.NoError(t, w.Flush(a.ctx.Ctx))
					more, err := w.PreCommit(j.checkpoint)
					expect.NoError(t, err)
					logged = append(logged, more...)
				}
				expect.NoError(t, a.commit(logged))
				var want []string
				for _, id := range slices.Sorted(maps.Keys(next)) {
					want = append(want, fmt.Sprint(id, " ", next[id].Value.Name, " ", *next[id].Value.Parent))
				}
				db.expect(memberRows, want...)
				state = next
			}
		})
	}
}

// The column parent holds the name of another row. Each checkpoint writes all rows, since actions change the others.
func TestRealTableSinkAcceptsValidStatesWithCascadingUpdates(t *testing.T) {
	t.Parallel()
	for _, onDelete := range []string{"NO ACTION", "CASCADE", "SET NULL"} {
		t.Run(onDelete, func(t *testing.T) {
			t.Parallel()
			const size, checkpoints = 8, 12
			db := newDB(t, membersTable("int NOT NULL UNIQUE", "REFERENCES members (name) ON UPDATE CASCADE ON DELETE "+onDelete))
			a, random := startMembers(t, db), rand.New(rand.NewPCG(3, 4))
			for range checkpoints {
				rows := randomMembers(random, nil, size)
				changes := make([]memberChange, size)
				var want []string
				for id, at := range random.Perm(size) {
					changes[at].Key = id
					if row := rows[id].Value; row != nil {
						parent, err := strconv.Atoi(rows[*row.Parent].Value.Name)
						expect.NoError(t, err)
						changes[at], want = childOf(id, row.Name, parent), append(want, fmt.Sprint(id, " ", row.Name, " ", parent))
					}
				}
				expect.NoError(t, a.write(changes...))
				db.expect(memberRows, want...)
			}
		})
	}
}

// randomMembers returns rows with different names and existing parents, which may form cycles. Some old rows stay.
func randomMembers(random *rand.Rand, old map[int]memberChange, size int) map[int]memberChange {
	ids := random.Perm(size)[:size*3/4]
	rows := map[int]memberChange{}
	taken := map[string]bool{}
	exists := make(map[int]bool)
	for _, id := range ids {
		exists[id] = true
	}
	for _, id := range ids {
		if row := old[id].Value; row != nil && exists[*row.Parent] && random.IntN(2) == 0 {
			rows[id], taken[row.Name] = old[id], true
		}
	}
	names := slices.DeleteFunc(random.Perm(size), func(n int) bool { return taken[fmt.Sprint(n)] })
	for _, id := range ids {
		if rows[id].Value == nil {
			rows[id], names = childOf(id, fmt.Sprint(names[0]), ids[random.IntN(len(ids))]), names[1:]
		}
	}
	return rows
}
