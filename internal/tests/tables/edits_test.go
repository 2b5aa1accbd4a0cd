//go:build long

package tables

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type edit = table.Edit[int64, item]

func TestEditsMatchAModel(t *testing.T) {
	for seed := range 8 {
		random, want := rand.New(rand.NewPCG(uint64(seed), 0)), rows{}
		var edits []edit
		for n := range int64(3000) {
			generation := random.Int64N(2)
			e := edit{Generation: uint32(generation), Key: random.Int64N(300), Value: item{Ref: generation, N: n}}
			switch kind := random.IntN(400); {
			case kind == 0:
				e.Kind, want = table.Truncate, rows{}
			case kind < 4:
				e.Kind = table.Prune
				maps.DeleteFunc(want, func(_ int64, i item) bool { return i.Ref != generation })
			case kind < 80:
				e.Kind = table.Delete
				delete(want, e.Key)
			default:
				want[e.Key] = e.Value
			}
			edits = append(edits, e)
		}
		sink, options := collect.New[upsert](), embedded.Options{Parallelism: 1 + seed%3, CheckWire: seed%2 == 0}
		if seed == 6 {
			options.RuntimeMode = stream.Batch
		} else if seed == 7 {
			options.StateBackend, options.LSMDir = embedded.LSM, t.TempDir()
		}
		jobtest.Run(t, options, func(j *stream.Job) { table.To(table.FromEdits(stream.FromSlice(j, "in", edits), "rows"), "out", sink) })
		wantRows(t, sink.Values(), want)
	}
}

func TestGoldenGenerations(t *testing.T) {
	gate, sink := jobtest.NewGate(), collect.New[upsert]()
	build := func(j *stream.Job) {
		edits := jobtest.Script(j, "in", jobtest.R(edit{Generation: 6, Key: 1}, 1), jobtest.R(edit{Generation: 7, Key: 2, Value: item{N: 5}}, 2),
			jobtest.Hold[edit](gate), jobtest.R(edit{Kind: table.Prune, Generation: 7}, 3))
		table.To(table.FromEdits(edits, "rows"), "out", sink)
	}
	path := golden.Copy(t, "testdata/edits-v1", func() string { return jobtest.StopAtGate(t, embedded.Options{MaxParallelism: 2}, gate, build) })
	gate.Open()
	jobtest.Run(t, embedded.Options{Parallelism: 2, RestorePath: path}, build)
	wantRows(t, sink.Values(), rows{2: {N: 5}})
}
