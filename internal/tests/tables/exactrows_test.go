//go:build long

package tables

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/tabletest"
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

// account hides a field from its marshaler, which state does not call for a field of a row.
type account struct {
	Hash string `json:"-"`
}

func (a account) MarshalBinary() ([]byte, error)  { return json.Marshal(a) }
func (a *account) UnmarshalBinary(b []byte) error { return json.Unmarshal(b, a) }

// rates computes a field when it is read from JSON.
type rates struct {
	ByYear map[int]int
	years  int `avro:"-"`
}

func (r *rates) UnmarshalJSON(b []byte) error {
	type plain rates
	err := json.Unmarshal(b, (*plain)(r))
	r.years = len(r.ByYear)
	return err
}

// money has a text form without its currency.
type money struct {
	Cents    int64
	Currency string
}

func (m money) MarshalText() ([]byte, error)  { return json.Marshal(m.Cents) }
func (m *money) UnmarshalText(b []byte) error { return json.Unmarshal(b, &m.Cents) }
func (m money) MarshalJSON() ([]byte, error)  { return json.Marshal([]any{m.Cents, m.Currency}) }
func (m *money) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(b, &[]any{&m.Cents, &m.Currency})
}

// storedForm returns a row as it is read from state.
func storedForm[V any](t *testing.T, row, next V) V {
	h := streamtest.New(t, func(s stream.Stream[V]) stream.Stream[table.Change[bool, V]] {
		return table.Changes(table.Latest(stream.KeyBy(s, func(V) bool { return true }), "rows"), "changes")
	})
	h.Push(row, next)
	all := h.Take()
	if len(all) != 2 {
		t.Fatalf("the two rows cause the changes %v", all)
	}
	return *all[1].Old
}

func TestRowsUseTheMarshalersThatOtherStateUses(t *testing.T) {
	type session struct {
		Account account
		Tags    []string
	}
	if got := storedForm(t, session{Account: account{"a"}}, session{Account: account{"b"}}); got.Account.Hash != "a" || got.Tags != nil {
		t.Errorf("the session is stored as %#v", got)
	}
	if got := storedForm(t, rates{map[int]int{1: 2}, 1}, rates{}); got.years != 1 {
		t.Errorf("the rates are stored as %#v", got)
	}
	type prices struct {
		Price  money
		ByYear map[int]int
	}
	if got := storedForm(t, prices{Price: money{5, "EUR"}}, prices{}); got.Price != (money{5, "EUR"}) {
		t.Errorf("the prices are stored as %#v", got)
	}
	type inlined struct {
		Price money `avro:",inline"`
		Tags  []string
	}
	if got := storedForm(t, inlined{Price: money{5, "EUR"}}, inlined{}); got.Price != (money{5, "EUR"}) {
		t.Errorf("the inlined price is stored as %#v", got)
	}
}

// roundingCodec stores only the hundreds of a number.
type roundingCodec struct{ codec.Codec[item] }

func (c roundingCodec) Append(dst []byte, i item) ([]byte, error) {
	i.N -= i.N % 100
	return c.Codec.Append(dst, i)
}

func TestGroupTakesBackTheRowThatItHasStored(t *testing.T) {
	h := streamtest.New(t, func(s stream.Stream[item]) stream.Stream[change] {
		rounded := stream.RecordCodec[item](roundingCodec{codec.JSON[item]()})
		return table.Changes(table.GroupBy(tabletest.Latest(s, "orders"), "totals", item.GetRef, tabletest.Totals(item.GetN), rounded), "changes")
	})
	h.Push(item{ID: 1, N: 100}, item{ID: 2, N: 999}, item{ID: 2, Deleted: true})
	if all := h.Take(); *all[len(all)-1].New != (item{ID: 1, Ref: 100, N: 100}) {
		t.Errorf("the group ends as %+v", all[len(all)-1].New)
	}
}

func TestGroupDoesNotCountAFieldThatItDoesNotStore(t *testing.T) {
	type row struct {
		Name string
		N    int64 `avro:"-"`
	}
	h := streamtest.New(t, func(s stream.Stream[row]) stream.Stream[table.Change[bool, int64]] {
		rows := table.Latest(stream.KeyBy(s, func(r row) string { return r.Name }), "rows", stream.DeleteWhen(func(r row) bool { return r.N < 0 }))
		return table.Changes(table.GroupBy(rows, "sum", func(row) bool { return true }, agg.Sum(func(r row) int64 { return r.N })), "changes")
	})
	h.Push(row{"a", 0}, row{"b", 5}, row{"b", -1})
	if all := h.Take(); *all[len(all)-1].New != 0 {
		t.Errorf("the sum keeps %d of a deleted row", *all[len(all)-1].New)
	}
}
