package logical

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// twoReaders records the ids of the assigned splits.
type twoReaders struct {
	connector.EnumeratorContext[Split]
	assigned []string
}

func (*twoReaders) Context() context.Context { return context.Background() }
func (*twoReaders) Logger() *slog.Logger     { return slog.New(slog.DiscardHandler) }
func (*twoReaders) Parallelism() int         { return 2 }
func (*twoReaders) Readers() []int           { return []int{0, 1} }

func (c *twoReaders) Assign(_ int, splits ...Split) error {
	for _, s := range splits {
		c.assigned = append(c.assigned, s.SplitID())
	}
	return nil
}

func TestLogWaitsForACheckpointAfterTheLastRange(t *testing.T) {
	c := new(twoReaders)
	e := &enumerator{ctx: c, ready: true, reading: map[int]bool{}, log: new(logSplit), ranges: []Split{{Range: &keyRange{}}, {Range: &keyRange{Number: 1}}}}
	expect.NoError(t, e.assign())
	for subtask := range 2 {
		expect.NoError(t, e.HandleSplitRequest(subtask, ""))
		_, err := e.Snapshot(int64(subtask + 1))
		expect.NoError(t, err)
	}
	for i, want := range [][]string{{"#0", "#1"}, {"#0", "#1", "log"}} {
		expect.NoError(t, e.CheckpointComplete(int64(i+1)))
		if !slices.Equal(c.assigned, want) {
			t.Errorf("after checkpoint %d the readers have %q, want %q", i+1, c.assigned, want)
		}
	}
}

// Otherwise a job that declares them again would take them for completely read.
func TestRemovedTablesAndFieldsLeaveTheStateAtOnce(t *testing.T) {
	e := &enumerator{Source: NewSource(nil, nil)}
	AddTable[int, struct{ Doc struct{ A int } }](e.Source, "kept")
	log := func(all ...tableSchema) Split { return Split{Log: &logSplit{Origin: origin{Tables: all}}} }
	kept := func(columns ...columnSchema) tableSchema {
		return tableSchema{Name: `"kept"`, Columns: append(columns, columnSchema{Field: "Key.Key"})}
	}
	doc := func(members ...string) columnSchema { return columnSchema{Field: "Value.Doc", Members: members} }
	e.takeBack([]Split{
		{Range: &keyRange{Table: "removed"}},
		log(tableSchema{Name: "removed"}, kept(doc("Value.Doc.A", "Value.Doc.B"), columnSchema{Field: "Value.Removed"})),
	})
	if stored, err := e.Snapshot(1); err != nil || !reflect.DeepEqual(stored, Unassigned{log(kept(doc("Value.Doc.A")))}) {
		t.Errorf("the state has the ranges %v and the log %+v, error %v", e.ranges, e.log, err)
	}
}
