//go:build long

package tables

import (
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type edit = table.Edit[int64, item]

func TestGoldenGenerations(t *testing.T) {
	gate, sink := jobtest.NewGate(), collect.New[upsert]()
	build := func(j *stream.Job) {
		edits := jobtest.Script(j, "in", jobtest.R(edit{Generation: 6, Key: 1}, 1), jobtest.R(edit{Generation: 7, Key: 2, Value: item{N: 5}}, 2),
			jobtest.Hold[edit](gate), jobtest.R(edit{Kind: table.Prune, Generation: 7}, 3))
		table.To(table.FromEdits(edits, "rows"), "out", sink)
	}
	path := golden.Copy(t, "testdata/edits-v1", func() string { return jobtest.StopAtGate(t, local.Options{MaxParallelism: 2}, gate, build) })
	gate.Open()
	jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: path}, build)
	tabletest.ExpectRows(t, sink.Values(), rows{2: {N: 5}})
}
