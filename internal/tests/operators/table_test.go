package operators

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// The queries have every operator that derives a table from others, and each history has three crashes.
func TestTablesAtEveryCheckpointEqualTheModel(t *testing.T) {
	tabletest.RunHistories(t, seedCount(ifLong(2, 1)), func(t *testing.T) tabletest.Observer {
		return tabletest.NewMirror(t, tabletest.Database{})
	})
}

type (
	item   = tabletest.Item
	edit   = table.Edit[int64, item]
	upsert = table.Upsert[int64, item]
)

// randomEdits returns edits with the numbers in [from, to) in N, and applies them to the rows.
func randomEdits(random *rand.Rand, rows tabletest.Rows, from, to int64) (edits []edit) {
	for n := from; n < to; n++ {
		generation := random.Int64N(2)
		e := edit{Generation: uint32(generation), Key: random.Int64N(300), Value: item{Ref: generation, N: n}}
		switch kind := random.IntN(400); {
		case kind == 0:
			e.Kind = table.Truncate
			clear(rows)
		case kind < 4:
			e.Kind = table.Prune
			maps.DeleteFunc(rows, func(_ int64, i item) bool { return i.Ref != generation })
		case kind < 80:
			e.Kind = table.Delete
			delete(rows, e.Key)
		default:
			rows[e.Key] = e.Value
		}
		edits = append(edits, e)
	}
	return edits
}

func TestTableEditsAgainstModel(t *testing.T) {
	forSeeds(t, 8, func(t *testing.T, seed uint64) {
		want := tabletest.Rows{}
		edits := randomEdits(rand.New(rand.NewPCG(seed, 0)), want, 0, 3000)
		sink, options := collect.New[upsert](), local.Options{Parallelism: 1 + int(seed%3), CheckWire: seed%2 == 0}
		if seed == 6 {
			options.RuntimeMode = stream.Batch
		} else if seed == 7 {
			options.StateBackend, options.LSMDir = local.LSM, t.TempDir()
		}
		jobtest.Run(t, options, func(j *stream.Job) { table.To(table.FromEdits(stream.FromSlice(j, "in", edits), "rows"), "out", sink) })
		tabletest.ExpectRows(t, sink.Values(), want)
	})
}

// A probe finds the row of the key in its ID. The view must show the same table.
func TestEnrichAndViewsAgainstModelThroughCrashes(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend stream.StateBackend) {
		random, rows := rand.New(rand.NewPCG(1, 2)), tabletest.Rows{}
		edits, probes := streamtest.NewSource[edit](t), streamtest.NewSource[item](t)
		view := table.NewView[int64, item]()
		describe := func(probe item, row *item) string { return fmt.Sprint(probe, row) }
		job := streamtest.Start(t, func(j *stream.Job) texts {
			edited := table.FromEdits(edits.Stream(j, "edits"), "rows")
			table.Serve(edited, "view", view)
			return table.Enrich(stream.KeyBy(probes.Stream(j, "probes"), item.GetID), edited, "enrich", describe)
		}, streamtest.Backend(backend), streamtest.Parallelism(2))
		var n int64
		change := func() {
			edits.Push(randomEdits(random, rows, n, n+100)...)
			n += 100
		}
		lookUpThroughCrashes(job, change, func() (want []string) {
			expectView(t, view, rows)
			for range 50 {
				probe := item{ID: random.Int64N(300)}
				probes.Push(probe)
				if row, found := rows[probe.ID]; found {
					want = append(want, describe(probe, &row))
				} else {
					want = append(want, describe(probe, nil))
				}
			}
			return want
		})
	})
}

func expectView(t *testing.T, view *table.View[int64, item], want tabletest.Rows) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	expect.NoError(t, view.Sync(ctx))
	rows, err := view.Scan(ctx, table.Range[int64]{})
	expect.NoError(t, err)
	got := tabletest.Rows{}
	for _, row := range rows {
		got[row.Key] = row.Value
	}
	if diff := tabletest.Difference(got, want); diff != "" {
		t.Errorf("the view: %s", diff)
	}
}
