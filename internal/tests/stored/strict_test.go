//go:build long

package stored

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func TestAStrictCheckAcceptsTablesThatKeepTheirRows(t *testing.T) {
	type row struct {
		Cents   int64
		Payload []byte `avro:"-"`
	}
	taxes := func(gate *jobtest.Gate, opts ...stream.Option) func(*stream.Job) {
		return func(j *stream.Job) {
			in := jobtest.Script(j, "in", jobtest.R(row{1000, []byte("raw")}, 0), jobtest.Hold[row](gate))
			cents := table.Map(table.Latest(oneKey(in), "orders", opts...), func(_ int, r row) int64 { return r.Cents })
			stream.To(table.Changes(cents, "taxes"), "out", collect.New[table.Change[int, int64]]())
		}
	}
	gate := jobtest.NewGate()
	path := jobtest.StopAtGate(t, local.Options{Parallelism: 1}, gate, taxes(gate))
	stored := loadSnapshot(t, path)
	stored.operator("taxes").Revision += "0" // Another executable has written the snapshot.
	stored.store()
	check := func(fails bool, warning string, opts ...stream.Option) {
		j := stream.NewJob("test")
		taxes(gate, opts...)(j)
		notes := must(local.CheckRestore(t.Context(), must(j.Build()), local.Options{RestorePath: path})).Notes
		wantParts(t, strings.Join(notes, "\n"), `warning: the rows of "taxes" `+warning, "Payload")
		if slices.ContainsFunc(notes, change.FailsStrictCheck) != fails {
			t.Errorf("want a failure of the strict check: %t; the notes are %q", fails, notes)
		}
	}
	check(false, "are kept")
	check(true, "are computed again", table.Version(2))
}
