//go:build long

package tables

import (
	"encoding/json"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// retagged is a later version of tagged.
type retagged struct {
	Bytes []byte `avro:"Bytes,alias=Data"`
	Embedded
	At time.Time `avro:",timestamp-millis"`
	N  int32     `avro:",default=7"`
}

// summary has no row form.
type summary struct{ Text string }

func summarize(old tagged) (summary, error) { return summary{show(old.Data)}, nil }

func formsSavepoint(t *testing.T, dir string) local.Options {
	return local.Options{MaxParallelism: 2, RestorePath: golden.Copy(t, filepath.Join("testdata", dir, "heap"), nil)}
}

func TestStoredRowsChangeTheirType(t *testing.T) {
	viaSummary := func(s summary) (retagged, error) { return retagged{Embedded: Embedded{[]string{s.Text}}}, nil }
	for dir, data := range map[string]string{"95935b5f-rows": "{}", "rows-v1": "nil"} {
		for want, addTagged := range map[string]func(*formsJob, stream.Stream[bool]){
			`{` + data + ` {{"a"}} 1970-01-01T00:00:00.005Z 7}`: func(f *formsJob, in stream.Stream[bool]) {
				storeRow(f, "tagged", retagged{}, in)
			},
			`{"` + data + `"}`: func(f *formsJob, in stream.Stream[bool]) {
				storeRow(f, "tagged", summary{}, in, stream.MigrateRecords(summarize))
			},
			`{nil {{"` + data + `"}} 0001-01-01T00:00:00Z 0}`: func(f *formsJob, in stream.Stream[bool]) {
				storeRow(f, "tagged", retagged{}, in, stream.MigrateRecords(summarize), stream.MigrateRecords(viaSummary))
			},
			`{"` + data + `!"}`: func(f *formsJob, in stream.Stream[bool]) {
				migrating, _ := codec.Migrate(nil, nil, func(old tagged) (summary, error) { return summary{show(old.Data) + "!"}, nil })
				storeRow(f, "tagged", summary{}, in, stream.RecordCodec(migrating))
			},
			`{{{"a"}} {} 1970-01-01T00:00:00.005Z}`: func(f *formsJob, in stream.Stream[bool]) {
				byDefault, _ := codec.For[tagged]()
				storeRow(f, "tagged", tagged{}, in, stream.RecordCodec(byDefault))
			},
		} {
			if got, notes := restoreForms(t, formsSavepoint(t, dir), addTagged); !strings.HasSuffix(got, "tagged "+want) || strings.Contains(notes, "warning") {
				t.Errorf("%s has the rows\n%s\nwant tagged %s\nnotes: %s", dir, got, want, notes)
			}
		}
	}
}

func TestMigrationBetweenEqualRowFormsRunsOrIsRefused(t *testing.T) {
	type exact struct {
		Embedded
		Data []byte
		At   time.Time
	}
	addExact := func(f *formsJob, in stream.Stream[bool]) {
		storeRow(f, "tagged", exact{}, in, stream.MigrateRecords(func(tagged) (exact, error) { return exact{Embedded: Embedded{[]string{"migrated"}}}, nil }))
	}
	if got, _ := restoreForms(t, formsSavepoint(t, "95935b5f-rows"), addExact); !strings.Contains(got, "migrated") {
		t.Errorf("the default form has the rows\n%s", got)
	}
	f := &formsJob{gate: jobtest.NewGate(), out: collect.New[string]()}
	f.gate.Open()
	err := jobtest.Job(t, formsSavepoint(t, "rows-v1"), f.build(addExact)).Run(t.Context())
	expect.Error(t, err, "a restore cannot tell which type a snapshot holds")
}

func TestSavepointProgramsKeepNil(t *testing.T) {
	declare := func(r *state.Registry) state.Value[tagged] { return state.ValueIn[tagged](r, "rows") }
	for dir, data := range map[string][2]string{"95935b5f-rows": {"{}", `"Data":""`}, "rows-v1": {"nil", `"Data":null`}} {
		o := formsSavepoint(t, dir)
		from, err := savepoint.Open(t.Context(), o.RestorePath)
		expect.NoError(t, err)
		var read []string
		expect.NoError(t, savepoint.Each(t.Context(), from, "tagged", declare, func(_ int64, v state.Value[tagged]) error {
			row, err := v.Get()
			read = append(read, show(row.Data))
			return err
		}))
		for e, err := range from.Entries(t.Context(), "tagged", "rows") {
			expect.NoError(t, err)
			text, err := json.Marshal(e.Value)
			expect.NoError(t, err)
			read = append(read, string(text))
		}
		if len(read) != 2 || read[0] != data[0] || !strings.Contains(read[1], data[1]) {
			t.Errorf("%s is read as %q", dir, read)
		}

		w := savepoint.From(from)
		expect.NoError(t, savepoint.Edit(w, "tagged", declare, func(_ int64, v state.Value[tagged]) error {
			row, err := v.Get()
			row.Words = []string{"edited"}
			expect.NoError(t, err)
			return v.Set(row)
		}))
		o.RestorePath = filepath.Join(t.TempDir(), "edited")
		expect.NoError(t, w.Write(t.Context(), o.RestorePath))
		versioned := func(f *formsJob, in stream.Stream[bool]) { storeRow(f, "tagged", tagged{}, in, table.Version(1)) }
		if got, _ := restoreForms(t, o, versioned); !strings.Contains(got, `tagged {{{"edited"}} `+data[0]) {
			t.Errorf("%s has the edited rows\n%s", dir, got)
		}
	}
}
