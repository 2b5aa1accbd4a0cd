//go:build long

package tables

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

func TestRankingsKeepNil(t *testing.T) {
	type row struct {
		ID    int64
		Words []string
	}
	type report struct {
		Best    []row
		Swapped agg.Both[[]row, int64]
		Both    agg.Both[[]row, []row]
	}
	id := func(r row) int64 { return r.ID }
	top := agg.Top(2, id)
	h := streamtest.New(t, func(s stream.Stream[row]) stream.Stream[table.Change[bool, report]] {
		reports := table.GroupBy(table.Latest(stream.KeyBy(s, id), "rows"), "report", func(row) bool { return true }, agg.Fields(
			agg.Into(func(r *report) *[]row { return &r.Best }, top),
			agg.Into(func(r *report) *agg.Both[[]row, int64] { return &r.Swapped }, agg.Pair(top, agg.Count[row]())),
			agg.Into(func(r *report) *agg.Both[[]row, []row] { return &r.Both }, agg.Pair(top, top))))
		return table.Changes(reports, "changes")
	})
	want := []row{{2, nil}, {1, []string{}}}
	h.Push(want...)
	all := h.Take()
	got := all[len(all)-1].New
	for _, rows := range [][]row{got.Best, got.Swapped.First, got.Both.First, got.Both.Second} {
		if !reflect.DeepEqual(rows, want) || got.Swapped.Second != 2 {
			t.Errorf("the report is %#v", got)
		}
	}
}

type (
	invoice struct {
		Lines []*invoiceLine
		Tax   map[int]int // The type is stored as JSON because of this field.
	}
	invoiceLine struct {
		Invoice *invoice `json:"-"`
		Cents   int64
	}
)

func TestRowOmitsWhatItsJSONOmits(t *testing.T) {
	h := streamtest.New(t, func(s stream.Stream[int64]) stream.Stream[int64] {
		invoices := stream.Map(s, func(cents int64) invoice {
			i := &invoice{}
			i.Lines = []*invoiceLine{{i, cents}}
			return *i
		})
		changes := table.Changes(table.Latest(stream.KeyBy(invoices, func(invoice) bool { return true }), "rows"), "changes")
		return stream.Map(changes, func(c table.Change[bool, invoice]) int64 { return c.New.Lines[0].Cents })
	})
	h.Push(5, 5, 7)
	h.Expect(5, 7)
}
