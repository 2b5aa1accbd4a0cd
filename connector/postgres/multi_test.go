//go:build long

package postgres

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type child struct{ ID, Item int }

// change holds rows of the tables items and children. A row without a name or an item is a deletion.
type change struct {
	items    []item
	children []child
}

const familyTables = itemsTable + "; CREATE TABLE children (id int PRIMARY KEY, item int NOT NULL REFERENCES items)"

func unnamed(i item) bool { return i.Name == "" }

func familyTargets() []Target[change] {
	return []Target[change]{
		UpsertInto("items", func(c change, emit func(item)) {
			for _, row := range c.items {
				emit(row)
			}
		}, DeleteWhen(unnamed)),
		UpsertInto("children", func(c change, emit func(child)) {
			for _, row := range c.children {
				emit(row)
			}
		}, DeleteWhen(func(c child) bool { return c.Item == 0 })),
	}
}

// The history is valid one change at a time, so the sink must accept it in checkpoints of any size.
func TestRealChangesMatchAModel(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, familyTables+"; CREATE TABLE copy (LIKE items INCLUDING ALL)"), newJob(t)
	sink := MultiSink(familyTargets(), URL(db.url))
	a, upserts := mustStart(j, sink), mustStart(newJob(t), UpsertSink[item]("copy", URL(db.url), DeleteWhen(unnamed)))
	random := rand.New(rand.NewPCG(1, 2))
	var names [9]string
	var parents [9]int
	for round, size := range []int{1, 5, 20, 20, 20, 20, 50, 50, 50, 4 * searchRows, 20, 20} {
		var changes []change
		var rows []item
		for i := range size {
			var c change
			switch id, other := 1+random.IntN(8), random.IntN(9); random.IntN(3) {
			case 0:
				names[id], c.items = "", []item{{ID: id}}
				for other := range parents {
					if parents[other] == id {
						parents[other], c.children = 0, append(c.children, child{ID: other})
					}
				}
			default:
				names[id], parents[other] = fmt.Sprint(round, "-", i), id
				c = change{[]item{{id, names[id]}}, []child{{other, id}}}
			}
			changes, rows = append(changes, c), append(rows, c.items...)
		}
		logged := a.mustPrepare(changes...)
		expect.NoError(t, upserts.write(rows...))
		if round%4 == 0 {
			a = mustStart(j, sink, logged...)
		}
		expect.NoError(t, a.commit(logged))
		var wantItems, wantChildren []string
		for id := range names {
			if names[id] != "" {
				wantItems = append(wantItems, fmt.Sprint(id, " ", names[id]))
			}
			if parents[id] != 0 {
				wantChildren = append(wantChildren, fmt.Sprint(id, parents[id]))
			}
		}
		db.expect("SELECT id || ' ' || name FROM items ORDER BY id", wantItems...)
		db.expect("SELECT id || ' ' || name FROM copy ORDER BY id", wantItems...)
		db.expect("SELECT id || ' ' || item FROM children ORDER BY id", wantChildren...)
	}
}

func TestRealTablesShareOneTransaction(t *testing.T) {
	t.Parallel()
	db := newDB(t, familyTables)
	j := newJob(t)
	targets := familyTargets()
	for want, wrong := range map[string][]Target[change]{`"items" first`: {targets[1], targets[0]}, "two targets": {targets[0], targets[0]}} {
		_, err := start(j, MultiSink(wrong, URL(db.url)))
		wantFatal(t, err, want)
	}
	a := mustStart(j, MultiSink(targets, URL(db.url)))
	logged := a.mustPrepare(change{children: []child{{1, 1}, {2, 7}}}, change{items: items(1)})
	wantFatal(t, a.commit(logged), "foreign key")
	db.expect(itemIDs)
	_, err := start(j, MultiSink(targets[:1], URL(db.url)), logged...)
	wantFatal(t, err, `no target for the rows of table "children"`)

	a = mustStart(j, MultiSink(targets, URL(db.url), DeadLetterTable("dead")), logged...)
	expect.NoError(t, a.write(change{[]item{{ID: 1}, {4, "\x00"}}, []child{{3, 1 << 40}}}))
	db.expect(itemIDs, "1")
	db.expect("SELECT concat_ws(' ', key, split_part(target_table, '.', 2), substring(reason FROM 'the deletion|the row|range|NUL')) FROM dead ORDER BY key",
		`1 "items" the deletion`, `2 "children" the row`, `3 "children" range`, `4 "items" NUL`)

	panics := InsertInto("items", func(item, func(item)) { panic("no rows") })
	if err := mustStart(j, MultiSink([]Target[item]{panics}, URL(db.url))).write(item{}); err == nil || !strings.Contains(err.Error(), "no rows") {
		t.Errorf("a panic gives %v", err)
	}
}

func TestRealDeletionFindsExactlyItsKey(t *testing.T) {
	t.Parallel()
	type row struct{ Code, Amount, Note string }
	const gone = "\x00" // A deletion does not encode this field.
	db := newDB(t, "CREATE TABLE t (code varchar(2), amount numeric(4, 1), note text NOT NULL, PRIMARY KEY (amount, code))")
	a := mustStart(newJob(t), UpsertSink[row]("t", URL(db.url), DeleteWhen(func(r row) bool { return r.Note == gone })))
	expect.NoError(t, a.write(row{"ab", "1.26", "rounded"}, row{"ab", "2", "kept"}))
	expect.NoError(t, a.write(row{"ab", "1.26", gone}, row{"abc", "2", gone}))
	db.expect("SELECT note FROM t", "kept")
}

func TestRealIgnoreConflicts(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable+"; INSERT INTO items VALUES (1, 'first'); CREATE TABLE deferred (id int UNIQUE DEFERRABLE, name text)"), newJob(t)
	stuck := mustStart(j, Sink[item]("items", URL(db.url)))
	logged := stuck.mustPrepare(items(1, 2, 2)...)
	wantFatal(t, stuck.commit(logged), "postgres.IgnoreConflicts")
	resumed := mustStart(j, Sink[item]("items", URL(db.url), IgnoreConflicts()), logged...)
	if ignored, skipped := resumed.counter("conflictsIgnored"), resumed.counter(connector.SkippedCounter); ignored != 2 || skipped != 0 {
		t.Errorf("%d rows are ignored and %d skipped, want 2 and 0", ignored, skipped)
	}
	wantFatal(t, resumed.write(item{9, "bad"}), "check constraint")
	_, err := start(j, Sink[item]("deferred", URL(db.url), IgnoreConflicts()))
	wantFatal(t, err, "NOT DEFERRABLE")

	sink := TwoPhaseSink[item]("items", URL(db.url), IgnoreConflicts())
	a := mustStart(j, sink)
	other, err := sink.NewWriter(j.context(1, 2))
	expect.NoError(t, err)
	defer other.Close()
	pending := a.mustPrepare(items(1, 3)...)
	expect.NoError(t, other.Write(items(3, 4), make([]int64, 2)))
	more, err := other.PreCommit(j.checkpoint)
	expect.NoError(t, err)
	expect.NoError(t, a.commit(append(pending, more...)))
	db.expect("SELECT name FROM items ORDER BY id", "first", "item 2", "item 3", "item 4")
}
