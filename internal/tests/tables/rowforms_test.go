//go:build long

package tables

import (
	"database/sql"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// tagged has a default form that flattens the embedded struct and has a logical type.
type tagged struct {
	Embedded
	Data []byte
	At   time.Time `avro:",timestamp-millis"`
}

// inJSON has JSON as its default form.
type inJSON struct {
	Counts map[int32][]int64
	Note   sql.Null[string]
	At     time.Time
}

// formsJob stores one row in each of several tables, and shows the stored rows when they are deleted.
type formsJob struct {
	gate *jobtest.Gate
	out  *collect.Sink[string]
	all  []stream.Stream[string]
}

// storeRow adds a table that receives a row before the gate, and its deletion after the gate.
func storeRow[V any](f *formsJob, id string, row V, in stream.Stream[bool], opts ...stream.Option) {
	edits := stream.Map(in, func(deleted bool) table.Edit[int64, V] {
		if deleted {
			return table.Edit[int64, V]{Kind: table.Delete, Key: 1}
		}
		return table.Edit[int64, V]{Key: 1, Value: row}
	})
	changes := table.Changes(table.FromEdits(edits, id, opts...), id+"-changes", opts...)
	f.all = append(f.all, stream.FlatMap(changes, func(c table.Change[int64, V], emit func(string)) {
		if c.New == nil {
			emit(id + " " + show(*c.Old))
		}
	}))
}

// build returns a job in which addTagged adds the table "tagged".
func (f *formsJob) build(addTagged func(*formsJob, stream.Stream[bool])) func(*stream.Job) {
	return func(j *stream.Job) {
		f.all = nil
		in := jobtest.Script(j, "in", jobtest.R(false, 0), jobtest.Hold[bool](f.gate), jobtest.R(true, 0))
		addTagged(f, in)
		storeRow(f, "json", inJSON{Counts: map[int32][]int64{1: nil, 2: {}}, At: time.Unix(1, 2).UTC()}, in)
		storeRow(f, "own", inJSON{}, in, stream.RecordCodec(codec.JSON[inJSON]()))
		storeRow(f, "bytes", []byte(nil), in)
		storeRow(f, "map", map[int32]bool{1: true}, in)
		stream.To(stream.Union(f.all[0], f.all[1:]...), "out", f.out)
	}
}

func sameTagged(f *formsJob, in stream.Stream[bool]) {
	storeRow(f, "tagged", tagged{Embedded{[]string{"a"}}, nil, time.UnixMilli(5).UTC()}, in)
}

func takeForms(t *testing.T) func(local.Options) string {
	return func(o local.Options) string {
		f := &formsJob{gate: jobtest.NewGate(), out: collect.New[string]()}
		return goldenjob.Stop(t, o, f.gate.Reached(), f.build(sameTagged))
	}
}

// restoreForms returns the rows in a savepoint of a formsJob, and the notes of the restore.
func restoreForms(t *testing.T, o local.Options, addTagged func(*formsJob, stream.Stream[bool])) (rows, notes string) {
	f, j := &formsJob{gate: jobtest.NewGate(), out: collect.New[string]()}, stream.NewJob("test")
	f.gate.Open()
	f.build(addTagged)(j)
	g, err := j.Build()
	expect.NoError(t, err)
	check, err := local.CheckRestore(t.Context(), g, o)
	expect.NoError(t, err)
	jobtest.Run(t, o, f.build(addTagged))
	notes = strings.Join(slices.DeleteFunc(check.Notes, func(n string) bool { return !strings.Contains(n, `state "`) }), "\n")
	return strings.Join(slices.Sorted(slices.Values(f.out.Values())), "\n"), notes
}

// The release has stored nil as empty, except in JSON.
func TestGoldenRowsRestoreInSilence(t *testing.T) {
	for dir, data := range map[string]string{"testdata/95935b5f-rows": "{}", "testdata/rows-v1": "nil"} {
		goldenjob.Restores(t, dir, takeForms(t), func(t *testing.T, o local.Options) {
			want := "bytes " + data + `
json {{1:nil 2:{}} {"" false} 1970-01-01T00:00:01.000000002Z}
map {1:true}
own {nil {"" false} 0001-01-01T00:00:00Z}
tagged {{{"a"}} ` + data + " 1970-01-01T00:00:00.005Z}"
			if got, notes := restoreForms(t, o, sameTagged); got != want || notes != "" {
				t.Errorf("%s has the rows\n%s\nwant\n%s\nnotes: %s", dir, got, want, notes)
			}
		})
	}
}
