//go:build long

package postgres

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// spelled is a row of the table parents. It is a deletion if Note is empty.
type spelled struct{ ID, Note string }

type spelledLine struct{ Parent, Note string }

// spelledChange has a row for the table parents, or one for the table lines.
type spelledChange struct {
	parent *spelled
	line   *spelledLine
}

func withoutNote(s spelled) bool { return s.Note == "" }

func spelledTargets() []Target[spelledChange] {
	return []Target[spelledChange]{
		UpsertInto("parents", func(c spelledChange, emit func(spelled)) {
			if c.parent != nil {
				emit(*c.parent)
			}
		}, DeleteWhen(withoutNote)),
		InsertInto("lines", func(c spelledChange, emit func(spelledLine)) {
			if c.line != nil {
				emit(*c.line)
			}
		}),
	}
}

func parentRow(id, note string) spelledChange { return spelledChange{parent: &spelled{id, note}} }
func lineRow(parent, note string) spelledChange {
	return spelledChange{line: &spelledLine{parent, note}}
}

// spelledTables puts citext outside the search path, where the operator = compares it as text. The lock keeps parallel
// tests from creating the extension at the same time.
func spelledTables(key, note, action string) string {
	return fmt.Sprintf(`SELECT pg_advisory_xact_lock(7); CREATE EXTENSION IF NOT EXISTS citext SCHEMA public;
		CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
		CREATE TABLE parents (id %[1]s PRIMARY KEY, note text %[2]s); CREATE TABLE copy (LIKE parents INCLUDING ALL);
		CREATE TABLE lines (parent %[1]s REFERENCES parents %[3]s, note text)`, key, note, action)
}

// spellings has, for each type, formats that give one key for a digit.
var spellings = map[string][]string{
	"text":                  {"k%d"},
	"public.citext":         {"sales%d", "Sales%d", "SALES%d"},
	"text COLLATE caseless": {"sales%d", "Sales%d"},
	"char(4)":               {"k%d", "k%d "},
	"numeric":               {"%d", "%d.0", "0%d"},
	"numeric(4,1)":          {"%d", "%d.04"},
	"uuid":                  {"abcdef00-0000-0000-0000-00000000000%d", "ABCDEF00-0000-0000-0000-00000000000%d", "abcdef0000000000000000000000000%d"},
}

// The history is valid one change at a time, so checkpoints of any size must give its result.
func TestRealChangesOfAKeyKeepTheirOrderInAnySpelling(t *testing.T) {
	t.Parallel()
	for key, formats := range spellings {
		for name, unique := range map[string]string{"plain": "", "unique notes": "UNIQUE"} {
			t.Run(key+" "+name, func(t *testing.T) {
				t.Parallel()
				db := newDB(t, spelledTables(key, unique, "ON DELETE CASCADE"))
				multi := mustStart(newJob(t), MultiSink(spelledTargets(), URL(db.url)))
				upserts := mustStart(newJob(t), UpsertSink[spelled]("copy", URL(db.url), DeleteWhen(withoutNote)))
				random := rand.New(rand.NewPCG(3, 4))
				var notes [6]string
				var lines [6][]string
				for round, size := range []int{2, 5, 5, 10, 10, 10, 20, 20, 60, 60} {
					var changes []spelledChange
					var rows []spelled
					for i := range size {
						id, note := 1+random.IntN(5), fmt.Sprintf("%02d-%02d", round, i)
						spelling := fmt.Sprintf(formats[random.IntN(len(formats))], id)
						switch kind := random.IntN(4); {
						case kind == 0:
							notes[id], lines[id] = "", nil
						case kind == 1 || notes[id] == "":
							notes[id] = note
						default:
							lines[id] = append(lines[id], note)
							changes = append(changes, lineRow(spelling, note))
							continue
						}
						changes = append(changes, parentRow(spelling, notes[id]))
						rows = append(rows, spelled{spelling, notes[id]})
					}
					expect.NoError(t, multi.write(changes...))
					expect.NoError(t, upserts.write(rows...))
					want := slices.DeleteFunc(slices.Sorted(slices.Values(notes[:])), func(note string) bool { return note == "" })
					db.expect("SELECT note FROM parents ORDER BY 1", want...)
					db.expect("SELECT note FROM copy ORDER BY 1", want...)
					db.expect("SELECT note FROM lines ORDER BY 1", slices.Sorted(slices.Values(slices.Concat(lines[:]...)))...)
				}
			})
		}
	}
}

func TestRealDeletionFollowsTheUpsertOfAKeyInAnotherCase(t *testing.T) {
	t.Parallel()
	db := newDB(t, spelledTables("public.citext", "", ""))
	upserts := mustStart(newJob(t), UpsertSink[spelled]("copy", URL(db.url), DeleteWhen(withoutNote)))
	expect.NoError(t, upserts.write(spelled{"Sales@example.com", "a"}, spelled{"sales@example.com", ""}))
	db.expect("SELECT note FROM copy")

	// The deletions of a parent wait for its lines, also across chunks.
	changes := []spelledChange{parentRow("Gone", "a"), parentRow("gone", ""), parentRow("back", "")}
	for i := range searchRows {
		changes = append(changes, parentRow(fmt.Sprint(i), "filler"))
	}
	multi := mustStart(newJob(t), MultiSink(spelledTargets(), URL(db.url)))
	expect.NoError(t, multi.write(append(changes, parentRow("Back", "b"))...))
	db.expect("SELECT id::text FROM parents WHERE note <> 'filler'", "Back")
}

func TestRealMalformedKeyDoesNotHideASpelling(t *testing.T) {
	t.Parallel()
	db := newDB(t, spelledTables("numeric(4,1)", "", ""))
	a := mustStart(newJob(t), MultiSink(spelledTargets(), URL(db.url), DeadLetterTable("dead")))
	expect.NoError(t, a.write(parentRow("1", ""), parentRow("123456", "too large"), parentRow("2", "b"), parentRow("1.0", "a"), parentRow("2.0", "")))
	db.expect("SELECT note FROM parents", "a")
	db.expect("SELECT key FROM dead", "123456")
}

func TestRealCanceledOrderLosesItsLines(t *testing.T) {
	t.Parallel()
	for action, want := range map[string][]string{"CASCADE": {"1 coffee", "2 early"}, "SET NULL": {"1 coffee", "2 early", "tea"}} {
		db := newDB(t, spelledTables("text", "", "ON DELETE "+action))
		a := mustStart(newJob(t), MultiSink(spelledTargets(), URL(db.url)))
		// The early line precedes its order, as it may if it comes from another subtask.
		expect.NoError(t, a.write(parentRow("1", "placed"), lineRow("1", "tea"), lineRow("2", "early"), parentRow("1", ""),
			parentRow("1", "placed again"), lineRow("1", "coffee"), parentRow("2", "placed")))
		db.expect("SELECT concat_ws(' ', parent, note) FROM lines ORDER BY note", want...)
	}
}

func TestRealRewrittenKeyFreesItsUniqueValue(t *testing.T) {
	t.Parallel()
	db := newDB(t, spelledTables("text", "UNIQUE", "ON DELETE CASCADE")+"; INSERT INTO parents VALUES ('1', 'a')")
	a := mustStart(newJob(t), MultiSink(spelledTargets(), URL(db.url)))
	expect.NoError(t, a.write(parentRow("1", ""), parentRow("1", "b"), parentRow("2", "a")))
	db.expect("SELECT id || note FROM parents ORDER BY id", "1b", "2a")
}

func TestRealUpsertSinkCascadesWithinItsTableInOrder(t *testing.T) {
	t.Parallel()
	type node struct {
		ID     int
		Parent *int
		Name   string
	}
	db := newDB(t, membersTable("text", "REFERENCES members ON DELETE CASCADE"))
	a := mustStart(newJob(t), UpsertSink[node]("members", URL(db.url), DeleteWhen(func(n node) bool { return n.Name == "" })))
	expect.NoError(t, a.write(node{1, nil, "old"}, node{2, nil, "new"}, node{3, new(1), "moves"}, node{4, new(3), "follows"}))
	expect.NoError(t, a.write(node{3, new(2), "moved"}, node{5, new(1), "goes"}, node{ID: 1}, node{1, nil, "again"}))
	db.expect(memberRows, "1 again", "2 new", "3 moved 2", "4 follows 3")
}

// The job's table has replaced one spelling with another, so the two changes arrive in any order.
func TestRealTableSinkKeepsARowWhoseKeyChangesItsSpelling(t *testing.T) {
	t.Parallel()
	type note struct{ Note string }
	type change = connector.Upsert[string, note]
	for name, column := range map[string]string{"plain": "", "self-referring": ", ADD boss public.citext REFERENCES copy ON DELETE CASCADE"} {
		db := newDB(t, spelledTables("public.citext", "", "")+"; ALTER TABLE copy ALTER note SET NOT NULL"+column)
		a := mustStart(newJob(t), TableSink[string, note]("copy", URL(db.url)))
		expect.NoError(t, a.write(change{Key: "Ida", Value: &note{"old"}}, change{Key: "bob", Value: &note{"old"}}))
		changes := []change{{Key: "bob"}, {Key: "ida", Value: &note{"ida"}}, {Key: "Eve", Value: &note{"eve"}}}
		for i := range searchRows {
			changes = append(changes, change{Key: fmt.Sprint(i), Value: &note{"filler"}})
		}
		changes = append(changes, change{Key: "Ida"}, change{Key: "Bob", Value: &note{"bob"}}, change{Key: "Eve"})
		if err := a.write(changes...); err != nil {
			t.Fatal(name, err)
		}
		db.expect("SELECT note FROM copy WHERE note <> 'filler' ORDER BY 1", "bob", "ida")
	}
}

// A batch whose keys all have usual spellings needs no query for aliases.
func TestUsualSpellings(t *testing.T) {
	const id = "abcdef00-0000-0000-0000-000000000001"
	of := func(oid uint32, name string) catalog.Column {
		return catalog.Column{Declared: name, Base: name, Type: catalog.Type{OID: oid}}
	}
	for _, c := range []struct {
		column         catalog.Column
		usual, unusual []string
	}{
		{of(pgtype.TextOID, "text"), []string{"Ida", "ida "}, nil},
		{of(pgtype.UUIDOID, "uuid"), []string{id}, []string{strings.ToUpper(id), "{" + id + "}", "abcd-ef000000-0000-0000-000000000001"}},
		{of(pgtype.NumericOID, "numeric(9,2)"), []string{"0", "10", "-7"}, []string{"", "-0", "07", "+7", "7.0", "1e1"}},
		{of(pgtype.NumericOID, "numeric(9,-2)"), nil, []string{"101"}},
		{of(20000, "public.citext"), []string{"ida@example.com"}, []string{"Ida", "é"}},
	} {
		isUsual := usualSpelling(c.column, column.WireText)
		for _, text := range slices.Concat(c.usual, c.unusual) {
			if got := isUsual == nil || isUsual([]byte(text)); got != slices.Contains(c.usual, text) {
				t.Errorf("%s: is %q usual? %v", c.column.Declared, text, got)
			}
		}
	}
}
