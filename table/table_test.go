package table_test

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// All tables of these tests have the same types, which keeps their build short.
type (
	numbers = table.Table[int64, int64]
	change  = table.Change[int64, int64]
	rows    = map[int64]int64
)

// update sets a row of the table with an index, 0 or 1. The value 0 deletes the row.
type update struct{ Table, Key, Value int64 }

func tableOf(in stream.Stream[update], index int64, id string) numbers {
	own := stream.Filter(in, func(u update) bool { return u.Table == index })
	latest := table.Latest(stream.KeyBy(own, func(u update) int64 { return u.Key }), id, stream.DeleteWhen(func(u update) bool { return u.Value == 0 }))
	return table.Map(latest, func(_ int64, u update) int64 { return u.Value })
}

const keys = 6

func pair(a, b int64) int64           { return 100*a + b }
func reference(a int64) (int64, bool) { return a % keys, a%5 != 0 }
func same(v int64) int64              { return v }
func group(v int64) int64             { return v % 3 }

func leftPair(a int64, b *int64) int64 {
	if b == nil {
		return pair(a, 0)
	}
	return pair(a, *b)
}

// queries has each operator, and what one row of the first table contributes to its result.
var queries = map[string]struct {
	build func(a, b numbers) numbers
	add   func(result rows, key, a int64, b rows)
}{
	"Filter": {
		func(a, _ numbers) numbers { return table.Filter(a, func(_, v int64) bool { return v > 10 }) },
		func(r rows, k, a int64, _ rows) { setIf(a > 10, r, k, a) },
	},
	"Join": {
		func(a, b numbers) numbers { return table.Join(a, b, "join", pair) },
		func(r rows, k, a int64, b rows) { setIf(b[k] != 0, r, k, pair(a, b[k])) },
	},
	"LeftJoin": {
		func(a, b numbers) numbers { return table.LeftJoin(a, b, "join", leftPair) },
		func(r rows, k, a int64, b rows) { r[k] = pair(a, b[k]) },
	},
	"JoinOn": {
		func(a, b numbers) numbers { return table.JoinOn(a, b, "join", reference, pair) },
		func(r rows, k, a int64, b rows) {
			to, refers := reference(a)
			setIf(refers && b[to] != 0, r, k, pair(a, b[to]))
		},
	},
	"LeftJoinOn": {
		func(a, b numbers) numbers { return table.LeftJoinOn(a, b, "join", reference, leftPair) },
		func(r rows, k, a int64, b rows) {
			to, refers := reference(a)
			r[k] = pair(a, 0)
			setIf(refers, r, k, pair(a, b[to]))
		},
	},
	"GroupBy with a sum": {
		func(a, _ numbers) numbers { return table.GroupBy(a, "groups", group, agg.Sum(same)) },
		func(r rows, _, a int64, _ rows) { r[group(a)] += a },
	},
	"GroupBy with a maximum": {
		func(a, _ numbers) numbers { return table.GroupBy(a, "groups", group, agg.Max(same)) },
		func(r rows, _, a int64, _ rows) { r[group(a)] = max(r[group(a)], a) },
	},
}

func setIf(set bool, r rows, key, value int64) {
	if set {
		r[key] = value
	}
}

// After each update, and across restores at other parallelisms, a table equals its query.
func TestTablesFollowTheirInput(t *testing.T) {
	for name, q := range queries {
		t.Run(name, func(t *testing.T) {
			h := streamtest.New(t, func(in stream.Stream[update]) stream.Stream[change] {
				a, b := tableOf(in, 0, "a"), tableOf(in, 1, "b")
				stream.To(table.Changes(b, "b-changes"), "b-out", connector.Discard[change]())
				return table.Changes(q.build(a, b), "changes")
			})
			random := rand.New(rand.NewPCG(1, 2))
			inputs := [2]rows{{}, {}}
			got := rows{}
			for step := range 300 {
				u := update{random.Int64N(2), random.Int64N(keys), max(random.Int64N(30)-8, 0)}
				delete(inputs[u.Table], u.Key)
				setIf(u.Value != 0, inputs[u.Table], u.Key, u.Value)
				h.Push(u)
				apply(t, got, h.Take())
				want := rows{}
				for key, a := range inputs[0] {
					q.add(want, key, a, inputs[1])
				}
				if !maps.Equal(got, want) {
					t.Fatalf("step %d, after %v: got %v, want %v", step, u, got, want)
				}
				if step%50 == 49 {
					h = h.Rescale(1 + random.IntN(3))
				}
			}
		})
	}
}

// apply applies changes to a table, and checks their old values.
func apply(t *testing.T, to rows, changes []change) {
	t.Helper()
	for _, c := range changes {
		if old, found := to[c.Key]; found != (c.Old != nil) || found && old != *c.Old {
			t.Fatalf("the change of key %d does not begin at its previous value in %v", c.Key, to)
		}
		delete(to, c.Key)
		if c.New != nil {
			to[c.Key] = *c.New
		}
	}
}

func TestMistakesAreReportedWithTheirLine(t *testing.T) {
	for want, build := range map[string]func(numbers){
		"a function of the table-join is nil":        func(a numbers) { table.Join[int64, int64, int64, int64](a, a, "join", nil) },
		"table.Immediately is an option of table.To": func(a numbers) { table.Changes(a, "changes", table.Immediately()) },
		"AsyncRetry is an option of AsyncMap":        func(a numbers) { table.Changes(a, "changes", stream.AsyncRetry{}) },
		"Parallelism does not apply to a table-filter": func(a numbers) {
			table.Filter(a, func(_, _ int64) bool { return true }, stream.Parallelism(2))
		},
	} {
		j := stream.NewJob("mistakes")
		build(tableOf(stream.FromSlice(j, "in", []update{}), 0, "a"))
		if _, err := j.Build(); err == nil || !strings.HasPrefix(err.Error(), "table_test.go:") || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want the line and %q", err, want)
		}
	}
}

func TestTablesAreComparable(t *testing.T) {
	a := tableOf(stream.FromSlice(stream.NewJob("compare"), "in", []update{}), 0, "a")
	if names := map[numbers]string{a: "a"}; names[a] != "a" || a == (numbers{}) {
		t.Error("a table does not equal its copy, or equals the zero table")
	}
}
